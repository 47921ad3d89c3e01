// SPDX-License-Identifier: Apache-2.0

//go:build unix

package e2e

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// The publisher is repeatedly replaced by a new process, once after SIGKILL. The subscriber receives
// every message of every publisher.
func TestDialingSideReconnects(t *testing.T) {
	t.Parallel()
	const rounds, each = 3, 20
	address := "ipc://" + filepath.Join(tempdir.Short(t), "s.sock")
	s := newService(t)
	in := s.zmq("in", dialing(settings.PatternFanOut, address))
	runs := s.record(in.Subscription("events"), alwaysAck)
	s.serveWithoutPeers()
	waittest.Until(t, "the first dial has failed", func() bool { return len(s.log.containing("WARN", "no connection")) == 1 })
	for r := range rounds {
		p := startChild(t, childConfig{
			Endpoints: []childEndpoint{{Name: "out", Plugin: "zmq", Path: zmqPlugin(t), Settings: bound(settings.PatternFanOut, address)}},
			Publish:   &childPublish{To: "out", Name: "events", Prefix: fmt.Sprintf("r%d", r), Count: each, Size: 100, Routed: true},
		}, withRuntimeDir(tempdir.Short(t)))
		for range each {
			if e := p.next("stored"); e.Error != "" {
				t.Errorf("round %d: %s", r, e.Error)
			}
		}
		waittest.Until(t, fmt.Sprintf("the messages of round %d have arrived", r), func() bool { n, _ := runs.total(); return n == (r+1)*each })
		// The host keeps only the latest link state, so it can miss a connection that ends at once.
		waittest.Until(t, "the connection is logged", func() bool { return len(s.log.containing("INFO", "connection is up")) == r+1 })
		if r%2 == 0 {
			p.terminate()
		} else {
			p.kill()
		}
		waittest.Until(t, "the disconnect is logged", func() bool { return len(s.log.containing("WARN", "no connection")) == r+2 })
	}
	if ended := s.log.withCode("L-END", ""); len(ended) > 0 {
		t.Errorf("the subscription ended: %v", ended)
	}
	s.shutdown()
	if n, distinct := runs.total(); n != rounds*each || distinct != rounds*each {
		t.Errorf("got %d runs of %d distinct messages, want each message once", n, distinct)
	}
	// The subscriber starts before the first publisher, which adds one "no connection" warning.
	lost, back := len(s.log.containing("WARN", "no connection")), len(s.log.containing("INFO", "connection is up"))
	if lost != rounds+1 || back != rounds {
		t.Errorf("the log has %d disconnects and %d reconnects, want one of each per round plus the first failed dial", lost, back)
	}
	if warned := s.log.containing("WARN"); len(warned) > rounds+5 {
		t.Errorf("%d warnings: %v", len(warned), warned)
	}
}

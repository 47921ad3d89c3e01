// SPDX-License-Identifier: Apache-2.0

//go:build unix

package zmq_test

import (
	"bytes"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// If Subscribe cannot reopen the socket for reading, every call returns that error until the cause is fixed.
func TestFailedReopenIsReportedAndRetried(t *testing.T) {
	outer := tempdir.Short(t)
	folder := filepath.Join(outer, "run")
	if err := os.Mkdir(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	b := connect(t, binds(settings.PatternQueue, "ipc://"+filepath.Join(folder, "s")), pluginapi.Usage{})
	if err := os.RemoveAll(folder); err != nil {
		t.Fatal(err)
	}
	reason := "the directory " + folder + " does not exist"
	if _, err := b.conn.Subscribe(t.Context(), pluginapi.Registration{Name: "jobs"}); err == nil || !strings.Contains(err.Error(), reason) {
		t.Errorf("subscribe: %v", err)
	}
	if r := b.publish(servicetest.Message("jobs", "1"))[0]; r.Fault == nil || !strings.Contains(r.Fault.Error(), `publish to "jobs": `) || !strings.Contains(r.Fault.Error(), reason) {
		t.Errorf("publish: %+v, %v", r, r.Fault)
	}
	if err := os.Mkdir(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	s := b.subscribe("jobs")
	b.mustPublish(servicetest.Message("jobs", "2"))
	if d := b.take(s, 1)[0]; string(d.Message.Payload) != "2" {
		t.Errorf("got %s", d.Message.Payload)
	}
}

func TestIPCSenderIsKeptAliveWithoutAPingOnlyIfItSpeaksZMTP31(t *testing.T) {
	t.Parallel()
	b := connect(t, binds(settings.PatternQueue, "ipc://"+tempdir.Short(t)+"/s"), reading("jobs"))
	old, current := dialPeer(t, b.address(), zmq4.Push, ""), dialRaw(t, b.address())
	old.send("jobs", "", "1")
	var err error
	if current.conn, err = zmtp.Open(t.Context(), zmtp31{current.nc}, zmtp.Options{Type: zmq4.Push, MaxMessage: 1 << 20}); err != nil {
		t.Fatal(err)
	}
	_ = current.nc.SetDeadline(time.Now().Add(servicetest.Timeout))
	current.send("jobs", "", "2")
	current.expectPong()
	current.expectPong()
	_ = old.nc.SetReadDeadline(time.Now().Add(10 * time.Millisecond))
	if command, _, err := old.read(); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the ZMTP 3.0 peer got %q, %v, want nothing", command, err)
	}
}

// zmtp31 is a connection that rewrites the ZMTP version in its outgoing greeting from 3.0 to 3.1.
type zmtp31 struct{ net.Conn }

func (c zmtp31) Write(b []byte) (int, error) {
	return c.Conn.Write(bytes.Replace(b, []byte("\x7f\x03\x00"), []byte("\x7f\x03\x01"), 1))
}

// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"errors"
	"syscall"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// killPlugin ends the process of an endpoint's plugin as kill -9 does.
func killPlugin(t *testing.T, s *service, endpoint string) {
	t.Helper()
	if err := syscall.Kill(s.pid(endpoint), syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
}

// Publishes that wait for a peer when the service stops are told, none of them as
// perhaps sent: the stop waits for their receipts, as long as they wait for a peer.
func TestStopWithPublishesThatWaitForAPeer(t *testing.T) {
	t.Parallel()
	s := newService(t)
	out := s.zmq("out", dialing(settings.PatternQueue, freeAddress(t)))
	jobs := s.to(out, "jobs")
	s.serves()
	const n = 20
	var pending []*host.Pending
	for range n {
		p, err := jobs.PublishAsync(t.Context(), []byte("x"))
		if err != nil {
			t.Fatal(err)
		}
		pending = append(pending, p)
	}
	began := time.Now()
	s.stop()
	err := s.ends()
	if took := time.Since(began); took > 5*time.Second+late {
		t.Errorf("the stop took %v", took)
	}
	for _, p := range pending {
		var e *host.PublishError
		if _, err := p.Receipt(t.Context()); !errors.As(err, &e) || e.MaybeSent {
			t.Errorf("got %v", err)
		}
	}
	if err != nil {
		t.Errorf("the stop came to %v", err)
	}
}

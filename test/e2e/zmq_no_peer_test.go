// SPDX-License-Identifier: Apache-2.0

//go:build integration

package e2e

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/waittest"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/interop/libzmq"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// A publish that finds nobody is an error after 5 s that names where it
// was to go. When a reader comes, the same publisher reaches it.
func TestQueueWithoutPeer(t *testing.T) {
	t.Parallel()
	address := freeAddress(t)
	s := newService(t)
	out := s.zmq("out", dialing(settings.PatternQueue, address))
	jobs := s.to(out, "jobs")
	s.serves()
	began := time.Now()
	_, err := jobs.Publish(t.Context(), []byte("x"))
	took := time.Since(began)
	e, ok := errors.AsType[*host.PublishError](err)
	if !ok || e.MaybeSent || !strings.Contains(err.Error(), "jobs") || !strings.Contains(err.Error(), address) {
		t.Errorf("got %v", err)
	}
	if took < 4500*time.Millisecond || took > 5*time.Second+late {
		t.Errorf("it took %v", took)
	}
	pull := libzmq.Start(t).Open("PULL", libzmq.Options{Bind: []string{address}})
	waittest.Until(t, "it has reconnected", s.Ready)
	s.sends(t.Context(), jobs, "y")
	if diff := cmp.Diff([][]string{{"jobs", "", "y"}}, frames(pull.Receive(1))); diff != "" {
		t.Errorf("received (-want +got):\n%s", diff)
	}
	s.stops()
}

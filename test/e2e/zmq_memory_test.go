// SPDX-License-Identifier: Apache-2.0

//go:build integration

package e2e

import (
	"strconv"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/waittest"

	"github.com/longshore-go/longshore/internal/testkit/interop/libzmq"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// A subscriber is stopped and never reads. 512 MiB later the plugin has not
// taken 256 MiB, the drops are told, and another endpoint goes on.
func TestFanOutMemoryIsBounded(t *testing.T) { // alone, since it takes all there is of the machine
	const messages, most = 512, 256 << 10 // KiB
	s := newService(t)
	out := s.zmq("out", bound(settings.PatternFanOut, anyPort))
	jobs := s.zmq("jobs", bound(settings.PatternQueue, anyPort))
	events, work := s.to(out, "events"), s.to(jobs, "jobs")
	s.serve()
	stalled := libzmq.Start(t)
	sub := stalled.Open("SUB", libzmq.Options{Connect: []string{s.at(out)}, Subscribe: []string{"events"}})
	pull := libzmq.Start(t).Open("PULL", libzmq.Options{Connect: []string{s.at(jobs)}})
	pull.Sees("HANDSHAKE_SUCCEEDED")
	waittest.Until(t, "it has subscribed", func() bool {
		r, err := events.Publish(t.Context(), []byte("x"))
		return err == nil && !r.Unrouted
	})
	sub.Receive(1)
	if err := syscall.Kill(stalled.PID(), syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	peak := 0
	for i := range messages {
		if _, err := events.Publish(t.Context(), mebibyte(i)); err != nil {
			t.Fatal(err)
		}
		if i%16 == 0 {
			peak = max(peak, resident(t, s.pid("out")))
			if _, err := work.Publish(t.Context(), []byte(strconv.Itoa(i))); err != nil {
				t.Errorf("the other endpoint: %v", err)
			}
		}
	}
	if peak > most {
		t.Errorf("the plugin had %d KiB resident", peak)
	}
	var want [][]string
	for i := 0; i < messages; i += 16 {
		want = append(want, []string{"jobs", "", strconv.Itoa(i)})
	}
	if diff := cmp.Diff(want, frames(pull.Receive(len(want)))); diff != "" {
		t.Errorf("over the other endpoint (-want +got):\n%s", diff)
	}
	stalled.Kill()
	kept := 64 + 8 // the queue, and what the kernel has
	waittest.Until(t, "the drops are told", func() bool { return misses(s.log, "out") >= messages-kept })
	s.stops()
	if n := misses(s.log, "out"); n > messages {
		t.Errorf("%d of %d are told as dropped", n, messages)
	}
	t.Logf("at most %d KiB resident, %d of %d missed", peak, misses(s.log, "out"), messages)
}

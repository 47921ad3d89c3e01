// SPDX-License-Identifier: Apache-2.0

//go:build integration

package e2e

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/waittest"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/interop/libzmq"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// Of seven odd messages three cannot be read. Those are settled once each,
// with a warning; the rest, and a good one, are handled.
func TestMalformedZeroMQMessages(t *testing.T) {
	t.Parallel()
	s := newService(t)
	in := s.zmq("in", bound(settings.PatternQueue, anyPort))
	runs := newTally()
	s.notesAs(in.Subscription("jobs"), runs, func(m *host.Message[[]byte]) string { return m.Name() + "|" + string(m.Value) }, acks)
	s.serve()
	push := libzmq.Start(t).Open("PUSH", libzmq.Options{Connect: []string{s.at(in)}})
	for _, m := range [][]string{
		{"alone"}, {"jobs", "k: v", "five", "more", "and more"}, {""},
		{"jobs", "no colon here", "x"}, {"jobs", "k: \xff\xfe", "x"}, {"\xff\xfe", "", "x"},
		{"jobs", "k: v", "good"},
	} {
		push.Send(m...)
	}
	waittest.Until(t, "the good one is handled", func() bool { return runs.runs("jobs|good") == 1 })
	waittest.Until(t, "all are settled", func() bool { c := s.counters("jobs"); return c.Received == 7 && c.InWork == 0 })
	if diff := cmp.Diff([]string{"alone|", "jobs|five", "jobs|good", "|"}, runs.keys()); diff != "" {
		t.Errorf("handled (-want +got):\n%s", diff)
	}
	if n, _ := runs.total(); n != 4 {
		t.Errorf("%d runs", n)
	}
	if n := len(s.log.of("L-DEC", "jobs")); n != 3 {
		t.Errorf("%d lines of L-DEC", n)
	}
	if c := s.counters("jobs"); c.Dropped != 3 || c.Lost != 0 {
		t.Errorf("counters %+v", c)
	}
	s.stops()
}

// A peer with heartbeats is silent for longer than it waits for an answer to
// one. Neither side closes the connection, and no PING is taken for a message.
func TestLibzmqHeartbeatsAreAnswered(t *testing.T) {
	t.Parallel()
	const (
		every   = time.Second
		patient = 9 * time.Second // a busy machine answers in that time
	)
	s := newService(t)
	in := s.zmq("in", bound(settings.PatternQueue, anyPort))
	runs := s.notes(in.Subscription("jobs"), acks)
	s.serve()
	push := libzmq.Start(t).Open("PUSH", libzmq.Options{
		Connect: []string{s.at(in)},
		Set:     map[string]int{"HEARTBEAT_IVL": int(every.Milliseconds()), "HEARTBEAT_TIMEOUT": int(patient.Milliseconds())},
	})
	push.Send("jobs", "", "m1")
	push.Sees("HANDSHAKE_SUCCEEDED")
	until(time.Now().Add(patient + 2*every))
	push.Send("jobs", "", "m2")
	waittest.Until(t, "m2 has come", func() bool { return runs.runs("m2") == 1 })
	if events := push.Events(); len(events) > 0 {
		t.Errorf("the peer saw %v", events)
	}
	if n, _ := runs.total(); n != 2 || len(s.log.of("L-DEC", "")) > 0 {
		t.Errorf("%d runs", n)
	}
	s.stops()
}

// Publishes wait for a peer that never reads. A stop with a limit of 3 s
// ends soon after that, and they are told.
func TestStopWhileASendIsBlocked(t *testing.T) {
	t.Parallel()
	const limit = 3 * time.Second
	s := newService(t, host.WithDrainLimit(limit))
	out := s.zmq("out", bound(settings.PatternQueue, anyPort))
	jobs := s.to(out, "jobs")
	s.serve()
	deaf := libzmq.Start(t)
	deaf.Open("PULL", libzmq.Options{Connect: []string{s.at(out)}, Deaf: true, Set: map[string]int{"RCVHWM": 1}}).Sees("HANDSHAKE_SUCCEEDED")
	if err := syscall.Kill(deaf.PID(), syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	results := make(chan error)
	done := make(chan struct{})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	began := make(chan struct{}, 1000)
	go func() {
		defer close(done)
		for i := 0; ; i++ {
			began <- struct{}{}
			if _, err := jobs.Publish(ctx, mebibyte(i)); err != nil {
				results <- err
				return
			}
		}
	}()
	n, since := 0, time.Now()
	waittest.Until(t, "a publish waits", func() bool {
		if len(began) != n {
			n, since = len(began), time.Now()
		}
		return n > 0 && time.Since(since) > time.Second
	})
	t.Logf("publish %d waits", n)
	asked := time.Now()
	s.stop()
	var err error
	select {
	case err = <-results:
	case <-time.After(patience):
		t.Fatal("the publish does not return")
	}
	<-done
	e, ok := errors.AsType[*host.PublishError](err)
	if !ok {
		t.Errorf("the publish returned %v", err)
	} else {
		t.Logf("the publish returned %v, sent perhaps: %v", err, e.MaybeSent)
	}
	stopped := s.ends()
	if took := s.end.Sub(asked); took > limit+late {
		t.Errorf("the stop took %v", took)
	}
	t.Logf("the stop took %v and came to %v", s.end.Sub(asked), stopped)
}

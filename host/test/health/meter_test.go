// SPDX-License-Identifier: Apache-2.0

package health_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

type recordingMeter struct {
	rig.HookLog
	began  time.Time
	panics bool // panic after recording each event
}

func (g *recordingMeter) record(format string, args ...any) {
	g.Add(format, args...)
	if g.panics {
		panic("out of range")
	}
}

func (g *recordingMeter) Handled(e host.HandledEvent) {
	g.record("handled %s/%s attempt %d: %v %v: waited %v, took %v", e.Endpoint, e.Subscription, e.Attempt, e.Outcome.Kind, e.Err, e.Waited, e.Took)
}

func (g *recordingMeter) Settled(e host.SettledEvent) {
	if e.OverCap {
		g.record("settled %s/%s attempt %d: over its cap: %v, lost %v, took %v", e.Endpoint, e.Subscription, e.Attempt, e.Result, e.Lost, e.Took)
		return
	}
	g.record("settled %s/%s attempt %d: %v %v: %v, lost %v, took %v", e.Endpoint, e.Subscription, e.Attempt, e.Outcome.Kind, e.Err, e.Result, e.Lost, e.Took)
}

func (g *recordingMeter) Published(e host.PublishedEvent) {
	g.record("published %v for %s: %s %v, %d bytes, took %v", e.To, e.Purpose, e.Receipt, e.Err, min(e.Bytes, 10), e.Took)
}

func (g *recordingMeter) EndpointChanged(e host.EndpointEvent) {
	g.record("%s(%d) %s since %v %s", e.Endpoint, e.Generation, e.State, e.Since.Sub(g.began), e.Reason)
}

func TestMeter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &recordingMeter{began: time.Now()}
		q := rig.NewQueues()
		s := rig.NewService(t, host.WithMeter(g), host.WithRestartBackoff(time.Second, time.Second))
		in := rig.Attach(s.Host, "in", q)
		p := host.To[[]byte](s.Host, in.To("done"))
		host.Handle(in.Subscription("orders", host.Window(1024, 0)), func(ctx context.Context, m *host.Message[[]byte]) error {
			time.Sleep(time.Second)
			switch string(m.Value) {
			case "bad":
				return errors.New("no stock")
			case "panic":
				panic("boom")
			}
			_, err := p.Publish(ctx, m.Value)
			return err
		}, host.MaxAttempts(2), host.DeadLetterTo(in.To("dead")), host.OnPanic(host.AsDrop),
			host.RetryTo(in.To("orders")), rig.Every(2*time.Second)) // a copy is a publish, so the meter reports it
		s.Launch(t)
		synctest.Wait()
		q.Put("orders", "good", "bad", "panic")
		time.Sleep(10 * time.Second)
		s.Crash("in")
		time.Sleep(10 * time.Second)
		synctest.Wait()
		s.ShutDown(t)
		want := []string{
			"handled in/orders attempt 1: ack <nil>: waited 0s, took 1s",
			"handled in/orders attempt 1: drop handler panicked: boom: waited 2s, took 1s",
			"handled in/orders attempt 1: retry-after no stock: waited 1s, took 1s",
			"handled in/orders attempt 2: retry-after no stock: waited 0s, took 1s",
			"in(1) restarting since 10s " + crashed(1),
			"in(1) up since 0s ",
			"in(2) stopped since 20s ",
			"in(2) up since 11s ",
			"published dead@in for dead letter: confirmed <nil>, 10 bytes, took 0s",
			"published done@in for application: confirmed <nil>, 4 bytes, took 0s",
			"published orders@in for retry: confirmed <nil>, 10 bytes, took 0s",
			"settled in/orders attempt 1: ack <nil>: acked, lost false, took 1s",
			"settled in/orders attempt 1: drop handler panicked: boom: dropped, lost false, took 3s",
			"settled in/orders attempt 1: retry-after no stock: retried, lost false, took 2s",
			"settled in/orders attempt 2: retry-after no stock: dead-lettered, lost false, took 1s",
		}
		if d := cmp.Diff(want, g.All()); d != "" {
			t.Errorf("events (-want +got):\n%s", d)
		}
	})
}

// The meter also gets events that involve no handler call: a delivery above its attempt limit,
// an undecodable message, and a publish to an endpoint that is down.
func TestMeterReportsEventsWithoutAHandlerCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &recordingMeter{began: time.Now()}
		q, far := rig.Counting(), rig.NewQueues()
		// With a journal, a delivery above the limit would get one last attempt.
		s := rig.NewServiceWithoutJournal(host.WithMeter(g), host.WithRestartBackoff(time.Hour, time.Hour))
		in := rig.Attach(s.Host, "in", q)
		p := host.To[[]byte](s.Host, rig.Attach(s.Host, "far", far).To("x"))
		host.Handle(in.Subscription("orders"), func(context.Context, *host.Message[struct{}]) error { return nil }, host.MaxAttempts(2), host.DeadLetterTo(in.To("dead")))
		s.Launch(t)
		synctest.Wait()
		q.Mu.Lock()
		x := q.Queue("orders")
		x.Ready = append(x.Ready, &rig.Item{M: core.Message{Name: "orders", Payload: []byte("{}")}, Count: 7})
		q.Mu.Unlock()
		q.Put("orders", "no JSON")
		s.Crash("far")
		synctest.Wait()
		if _, err := p.Publish(t.Context(), []byte("one")); !errors.Is(err, host.ErrEndpointDown) {
			t.Errorf("got %v", err)
		}
		s.ShutDown(t)
		var got []string
		for _, line := range g.All() {
			if line[0] != 'i' && line[:3] != "far" {
				got = append(got, line)
			}
		}
		want := []string{
			"handled in/orders attempt 1: dead-letter decode JSON payload of 7 bytes: invalid character 'o' in literal null (expecting 'u'): waited 0s, took 0s",
			"published dead@in for dead letter: confirmed <nil>, 10 bytes, took 0s",
			"published dead@in for dead letter: confirmed <nil>, 10 bytes, took 0s",
			"published x@far for application: refused endpoint \"far\" is down, 3 bytes, took 0s",
			"settled in/orders attempt 1: dead-letter decode JSON payload of 7 bytes: invalid character 'o' in literal null (expecting 'u'): dead-lettered, lost false, took 0s",
			"settled in/orders attempt 8: over its cap: dead-lettered, lost false, took 0s",
		}
		if d := cmp.Diff(want, got); d != "" {
			t.Errorf("events (-want +got):\n%s", d)
		}
	})
}

// A meter's panics are logged at most once a minute, and messages are still handled.
func TestMeterThatPanics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &recordingMeter{began: time.Now(), panics: true}
		q := rig.NewQueues()
		s := rig.NewService(t, host.WithMeter(g))
		in := rig.Attach(s.Host, "in", q)
		host.Handle(in.Subscription("orders"), rig.Acks, host.Forward(in.To("done")))
		s.Launch(t)
		for i := range 3 {
			q.Put("orders", fmt.Sprint(i))
			time.Sleep(40 * time.Second)
		}
		s.ShutDown(t)
		if d := cmp.Diff([]string{"ack 0", "ack 1", "ack 2"}, q.Verdicts("orders")); d != "" {
			t.Errorf("verdicts (-want +got):\n%s", d)
		}
		if lines := s.Log.Lines("level=ERROR", "meter panicked", `panic="out of range"`, "stack="); len(lines) != 2 || !strings.Contains(lines[1], "count=7") { // logged at 0s and 80s
			t.Errorf("%d lines: %v", len(lines), lines)
		}
	})
}

func TestMeterAndTracerRefuseNil(t *testing.T) {
	s := rig.NewService(t, host.WithMeter(nil), host.WithTracer(nil))
	rig.Attach(s.Host, "in", rig.NewQueues())
	if d := cmp.Diff([]string{": WithMeter", ": WithTracer"}, rig.FindingOptions(rig.StartError(t, s))); d != "" {
		t.Errorf("findings (-want +got):\n%s", d)
	}
}

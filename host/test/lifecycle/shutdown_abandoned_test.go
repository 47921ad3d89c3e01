// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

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
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
)

// An AbandonedError lists all unfinished work: handlers, waiting copies, settlements and hooks for each
// subscription, and publishes for each endpoint. The service is lossy, so that a copy waits in memory.
func TestAbandonedListIsComplete(t *testing.T) {
	synctest.Test(t, testAbandonedListIsComplete)
}

func testAbandonedListIsComplete(t *testing.T) {
	q, far := rig.NewQueues(), rig.NewQueues()
	q.Publishing.Retains = core.RetainNothing // keeps shutdown from publishing the waiting retry early
	release := make(chan struct{})
	t.Cleanup(func() { close(release) })
	far.Published = func(pluginapi.Outgoing) *pluginapi.Receipt {
		<-release
		return nil
	}
	s := rig.NewLossyService(host.WithDrainLimit(300 * time.Millisecond))
	in, out := rig.Attach(s.Host, "in", q), rig.Attach(s.Host, "out", far)
	p := host.To[[]byte](s.Host, out.To("x"))
	entered := make(chan string, 8)
	enter := func(name string) { entered <- name }
	host.Handle(in.Subscription("deaf"), func(context.Context, *host.Message[[]byte]) error {
		enter("deaf")
		<-release
		return nil
	})
	host.Handle(in.Subscription("cancelled"), func(ctx context.Context, _ *host.Message[[]byte]) error {
		enter("cancelled")
		<-ctx.Done()
		return ctx.Err()
	})
	host.Handle(in.Subscription("waiting"), func(_ context.Context, m *host.Message[[]byte]) error {
		defer enter("waiting")
		return host.RetryAfter(time.Hour, nil)
	})
	host.Handle(in.Subscription("dead"), func(context.Context, *host.Message[[]byte]) error {
		defer enter("dead")
		return host.DeadLetter(nil)
	}, host.DeadLetterTo(out.To("graves")))
	host.Handle(in.Subscription("hooked"), rig.Acks, host.AfterSettle(func(context.Context, host.Settled) {
		enter("hooked")
		<-release
	}))
	s.Serve(t)
	for _, name := range []string{"deaf", "cancelled", "waiting", "dead", "hooked"} {
		q.Put(name, name)
	}
	for range 5 {
		waittest.Receive(t, entered)
	}
	for i := range 3 {
		if _, err := p.PublishAsync(t.Context(), fmt.Append(nil, i)); err != nil {
			t.Fatal(err)
		}
	}
	synctest.Wait()
	waittest.Until(t, "the copy waits", func() bool { return s.Health().Waiting == 1 })
	waittest.Until(t, "the publishes are in flight", func() bool { return s.Health().Endpoints[1].Published.Missing == 4 })
	s.Stop()
	err := s.Result(t)
	var e *host.AbandonedError
	if !errors.As(err, &e) {
		t.Fatalf("got %v, want an *AbandonedError", err)
	}
	want := []host.Abandoned{
		{Endpoint: "in", Subscription: "cancelled", Cancelled: 1, Messages: []string{"cancelled at 1"}},
		{Endpoint: "in", Subscription: "dead", Settlements: 1},
		{Endpoint: "in", Subscription: "deaf", Handlers: 1, Messages: []string{"deaf at 1"}},
		{Endpoint: "in", Subscription: "hooked", Hooks: 1},
		{Endpoint: "in", Subscription: "waiting", Copies: 1},
		{Endpoint: "out", Publishes: 3, Unresponsive: true}, // the transport's Publish never returns
	}
	if d := cmp.Diff(want, e.Subscriptions); d != "" {
		t.Errorf("listed (-want +got):\n%s", d)
	}
	for _, part := range []string{
		"subscription deaf of endpoint in: 1 handlers did not return (deaf at", "; endpoint out: 3 publishes have no receipt, the plugin did not close in time; make handlers return when their context is cancelled; check whether the plugin is suspended or blocked; raise the drain limit above the longest delay of copies that other processes consume, or add a journal (journal.Open and WithJournal, or journal: {path: FILE})",
	} {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("%q is not in %v", part, err)
		}
	}
}

func TestHooksCanPublishDuringShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := rig.NewQueues()
		q.Put("orders", "one", "two")
		s := rig.NewService(t)
		in := rig.Attach(s.Host, "in", q)
		p := host.To[[]byte](s.Host, in.To("settled"))
		began, release := make(chan struct{}, 2), make(chan struct{})
		failed := make(chan error, 2)
		host.Handle(in.Subscription("orders"), rig.Acks, host.AfterSettle(func(ctx context.Context, x host.Settled) {
			began <- struct{}{}
			<-release
			_, err := p.Publish(ctx, x.Message.Payload)
			failed <- err
		}))
		s.Serve(t)
		waittest.Receive(t, began)
		waittest.Until(t, "both are settled", func() bool { return len(q.Verdicts("orders")) == 2 })
		s.Stop()
		synctest.Wait()
		close(release)
		if err := s.Result(t); err != nil {
			t.Error(err)
		}
		for range 2 {
			if err := waittest.Receive(t, failed); err != nil {
				t.Errorf("the hook could not publish: %v", err)
			}
		}
		if got := q.Took("settled"); len(got) != 2 {
			t.Errorf("published %v", got)
		}
	})
}

func TestAbandonedErrorSuggestsAFixForEachKindOfWork(t *testing.T) {
	for name, c := range map[string]struct {
		left host.Abandoned
		want string
	}{
		"hung":      {host.Abandoned{Handlers: 1}, "; make handlers return when their context is cancelled"},
		"cancelled": {host.Abandoned{Cancelled: 1}, "; raise the drain limit"},
		"both":      {host.Abandoned{Handlers: 1, Hooks: 1}, "; make handlers return when their context is cancelled; raise the drain limit"},
		"copies":    {host.Abandoned{Copies: 1}, "lost; raise the drain limit above the longest delay of copies that other processes consume, or add a journal (journal.Open and WithJournal, or journal: {path: FILE})"},
	} {
		t.Run(name, func(t *testing.T) {
			c.left.Endpoint = "in"
			if got := (&host.AbandonedError{Subscriptions: []host.Abandoned{c.left}}).Error(); !strings.HasSuffix(got, c.want) || strings.Count(got, ";") != strings.Count(c.want, ";") {
				t.Errorf("got %q, want the suffix %q", got, c.want)
			}
		})
	}
}

// SPDX-License-Identifier: Apache-2.0

package pipe_test

import (
	"context"
	"errors"
	"os"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pipe"
	"github.com/longshore-go/longshore/plugins/pipe/settings"
)

// receiveWithoutCredit keeps calling Receive with zero credit in the background, until stop is called.
func receiveWithoutCredit(b *fixture, s pluginapi.Subscription) (stop func()) {
	ctx, cancel := context.WithCancel(b.ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = s.Receive(ctx, pluginapi.Room{})
	}()
	return func() {
		cancel()
		<-done
	}
}

// A loopback publish is confirmed even if the receiving subscription has no credit, as during a pause.
func TestReceiptsWithoutRoom(t *testing.T) {
	b := open(t, settings.Settings{Loopback: true})
	s := b.subscribe("k")
	for _, early := range []bool{true, false} {
		var receipt chan indexed
		if early {
			receipt = b.start(servicetest.Message("k", "x"))
		}
		stop := receiveWithoutCredit(b, s)
		if !early {
			receipt = b.start(servicetest.Message("k", "y"))
		}
		if r := waittest.Receive(t, receipt).r; r.Status != pluginapi.ReceiptConfirmed {
			t.Errorf("receipt %+v, published early: %v", r, early)
		}
		stop()
	}
	var got []string
	for len(got) < 2 {
		batch, err := s.Receive(b.ctx, servicetest.AmpleRoom)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range batch.Deliveries {
			got = append(got, string(d.Message.Payload))
		}
	}
	if got[0] != "x" || got[1] != "y" {
		t.Errorf("got %q", got)
	}
}

// A service can publish to one of its own subscriptions while that subscription is paused.
func TestPublishToAPausedSubscription(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = errors.Join(r.Close(), w.Close(), null.Close()) }() // the test is over, so the errors do not matter
	h := host.New(hosttest.Logger(t), servicetest.WithJournal(t))
	e := h.Endpoint("p", host.Plugin{Name: "pipe", InProcess: pipe.New(), Stdio: &host.Stdio{In: r, Out: null}}, settings.Settings{Loopback: true})
	sub, own := e.Subscription("x"), host.To[string](h, e.To("x"))
	handled := make(chan string, 3)
	host.Handle(sub, func(_ context.Context, m *host.Message[string]) error {
		handled <- m.Value
		return nil
	})
	s := hosttest.Start(t, h)
	for round, want := range []string{"a", "b", "c"} {
		if round != 1 { // the middle round runs without a pause
			sub.Pause()
		}
		if _, err := own.Publish(t.Context(), want, host.WithTimeout(waittest.Timeout)); err != nil {
			t.Error(err)
		}
		sub.Resume()
		if got := <-handled; got != want {
			t.Errorf("got %q", got)
		}
		s.Wait()
	}
}

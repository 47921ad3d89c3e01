// SPDX-License-Identifier: Apache-2.0

package hosttest_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

// outage is a service that retries the message "fails" for three days.
type outage struct {
	hosts    int
	attempts []time.Time
}

func (o *outage) NewHost(opts ...host.Option) *host.Host {
	o.hosts++
	h := host.New(append(opts, host.WithLogger(slog.New(slog.DiscardHandler)))...)
	orders := h.Endpoint("in", host.Plugin{Name: "kafka"}, nil).Subscription("orders")
	host.Handle(orders, o.handle, host.MaxElapsed(72*time.Hour), host.ByKey(), host.KeepOrder())
	return h
}

func (o *outage) handle(_ context.Context, m *host.Message[[]byte]) error {
	if string(m.Value) != "fails" {
		return nil
	}
	o.attempts = append(o.attempts, time.Now())
	return host.RetryAfter(5*time.Minute, errors.New("the provider is down"))
}

func TestSleepSkipsDaysOfRetries(t *testing.T) {
	bubble(t, func(t *testing.T) {
		o, b := new(outage), hosttest.NewBroker()
		s := hosttest.StartService(t, o, b)
		b.Deliver("orders", hosttest.Text("fails").With("partition-key", "a"), hosttest.Text("held").With("partition-key", "a"))
		s.Sleep(72 * time.Hour)
		s.Wait()

		const delays = 72 * 12
		if got := len(o.attempts); got != delays+1 {
			t.Fatalf("got %d attempts, want %d", got, delays+1)
		}
		if got := o.attempts[delays].Sub(o.attempts[0]); got != 72*time.Hour {
			t.Errorf("the retries took %v, want 72h", got)
		}
		if got := o.hosts - 1; got != delays {
			t.Errorf("skipped %d delays, want %d", got, delays)
		}
		if got := s.DeadLetters(); len(got) != 1 {
			t.Errorf("got %d dead letters, want 1", len(got))
		}
	})
}

func TestWaitAndShortSleepKeepTheHostDuringRetries(t *testing.T) {
	bubble(t, func(t *testing.T) {
		o := new(outage)
		text := fails(t, func(tb testing.TB) {
			b := hosttest.NewBroker(hosttest.WaitLimit(10 * time.Minute))
			s := hosttest.StartService(tb, o, b)
			b.Deliver("orders", hosttest.Text("fails"))
			s.Sleep(7 * time.Minute)
			s.Wait()
		})
		wantContains(t, text, "waited 10m0s", "pass hosttest.WaitLimit to NewBroker, or skip ahead with Service.Sleep")
		if o.hosts != 1 {
			t.Errorf("got %d hosts, want 1", o.hosts)
		}
	})
}

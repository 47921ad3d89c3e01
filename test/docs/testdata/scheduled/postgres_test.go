// SPDX-License-Identifier: Apache-2.0

//go:build postgres

package recipes

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/service"
	"github.com/longshore-go/longshore/plugins/postgres/settings"
)

// shop is a service on the tutorial's broker and journal. Its handlers report to events.
type shop struct {
	t      *testing.T
	host   *host.Host
	events chan string
}

func (s *shop) connect(name string) *host.Endpoint {
	return s.host.Endpoint(name, host.Plugin{Name: "postgres"}, settings.Settings{URL: core.NewSecret(os.Getenv("DATABASE_URL"))})
}

func startShop(t *testing.T, setup func(context.Context, *service.App) error, register func(*shop)) *shop {
	s := &shop{t: t, events: make(chan string, 100)}
	registered, ended := make(chan struct{}), make(chan struct{})
	config := service.Service{Name: t.Name(), Journal: os.Getenv("DATABASE_URL"), Setup: setup, Register: func(h *host.Host) {
		s.host = h
		register(s)
		close(registered)
	}}
	go func() {
		defer close(ended)
		if err := config.Run(t.Context()); err != nil {
			t.Error(err)
		}
	}()
	t.Cleanup(func() { <-ended })
	select {
	case <-registered:
	case <-ended:
		t.FailNow()
	}
	check(t, s.host.WaitReady(t.Context()))
	return s
}

func (s *shop) record(label string) host.Handler[Order] {
	return func(_ context.Context, m *host.Message[Order]) error {
		s.events <- label + " " + m.Value.ID
		return nil
	}
}

// expect waits for the next events, in any order. Only go test's own timeout limits the wait.
func (s *shop) expect(want ...string) {
	s.t.Helper()
	var got []string
	for range want {
		got = append(got, <-s.events)
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		s.t.Fatalf("got %q, want %q", got, want)
	}
}

func (s *shop) cli(args ...string) {
	s.t.Helper()
	if out, err := exec.CommandContext(s.t.Context(), "longshore", args...).CombinedOutput(); err != nil {
		s.t.Fatalf("longshore %v: %v\n%s", args, err, out)
	}
}

func (s *shop) publish(topic, id string) {
	s.cli("pub", "--transport", "postgres", "--set", "url=${env:DATABASE_URL}", topic, `{"ID":"`+id+`"}`)
}

func (s *shop) sendNow(name string) {
	s.cli("scheduled", "send-now", os.Getenv("DATABASE_URL"), "--service", s.t.Name(), "--name", name)
}

func TestReminderOnPostgres(t *testing.T) {
	s := startShop(t, nil, func(s *shop) {
		broker := s.connect("broker")
		reminders = host.To[Booking](s.host, broker.To("reminders"))
		host.Handle(subscribe(broker, "reminders"), s.record("remind"))
	})
	dropped := Booking{"dropped", time.Now().Add(day)}
	for _, b := range []Booking{dropped, {"moved", dropped.Start}, {"moved", time.Now().Add(time.Hour)}} {
		check(t, remind(t.Context(), b))
	}
	s.expect("remind moved")
	if cancelled, err := forget(t.Context(), s.host, dropped); !cancelled {
		t.Errorf("the cancel found nothing: %v", err)
	}
}

func TestCheckoutOnPostgres(t *testing.T) {
	s := startShop(t, nil, func(s *shop) {
		broker := s.connect("broker")
		registerCheckout(s.host, broker)
		for _, step := range []string{"charge", "ship", "release", "refund"} {
			host.Handle(subscribe(broker, step), s.record(step))
		}
	})
	s.publish("reserved", "timely")
	s.publish("reserved", "late")
	s.expect("charge timely", "charge late")
	s.sendNow("pay-late")
	s.expect("release late")
	s.publish("paid", "timely")
	s.publish("paid", "late")
	s.expect("ship timely", "refund late")
}

func TestReportOnPostgres(t *testing.T) {
	// Choose a date months away, so that no tick falls due during the test.
	due := time.Now().AddDate(0, 6, 0)
	setTiming(t, "0 0 1 "+due.Format("1")+" *")
	s := startShop(t, setupReports, func(s *shop) {
		writeReport = func(_ context.Context, m *host.Message[time.Time]) error {
			s.events <- m.Value.Format(time.DateTime)
			return nil
		}
		registerReports(s.host, s.connect("broker"))
	})
	date := due.Format("2006-01") + "-01"
	s.sendNow("report-" + date + "T00:00")
	s.expect(date + " 00:00:00")
}

// The error for a duplicate subscription suggests one endpoint per group. This test shows that it works.
func TestTwoGroupsOnPostgres(t *testing.T) {
	s := startShop(t, nil, func(s *shop) {
		for _, group := range []string{"billing", "shipping"} {
			orders := s.connect(group).Subscription("orders", host.Options(settings.SubscribeOptions{Group: group}))
			host.Handle(orders, s.record(group), host.Inbox())
		}
	})
	s.publish("orders", "17")
	s.expect("billing 17", "shipping 17")
}

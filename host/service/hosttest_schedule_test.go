// SPDX-License-Identifier: Apache-2.0

package service

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/base/guard"
)

const day = 24 * time.Hour

// timerService publishes to "timers", and handles those messages itself.
type timerService struct {
	timers *host.Publisher[string]
	handle host.Handler[string]
}

func (s *timerService) NewHost(opts ...host.Option) *host.Host {
	return Service{Register: func(h *host.Host) {
		broker := h.Endpoint("broker", host.Plugin{Name: "kafka"}, nil)
		s.timers = host.To[string](h, broker.To("timers"))
		host.Handle(broker.Subscription("timers"), s.handle, host.Publishes(s.timers))
	}}.NewHost(opts...)
}

func (s *timerService) publish(t *testing.T, text string, opts ...host.SendOption) {
	t.Helper()
	if _, err := s.timers.Publish(t.Context(), text, opts...); err != nil {
		t.Fatal(err)
	}
}

func TestHosttestWaitsForScheduledMessagesExceptNamedOnesInTheFuture(t *testing.T) {
	check := func(t *testing.T, opts ...host.Option) {
		var handled []string
		s := &timerService{handle: func(_ context.Context, m *host.Message[string]) error {
			handled = append(handled, m.Value)
			return nil
		}}
		running := hosttest.StartService(t, s, hosttest.NewBroker(), opts...)
		s.publish(t, "future", host.WithScheduleName("future"), host.WithDelay(time.Hour))
		s.publish(t, "due", host.WithScheduleName("due"))
		running.Wait()
		if !slices.Equal(handled, []string{"due"}) {
			t.Fatalf("handled %q, want the named message that is due", handled)
		}
		s.publish(t, "unnamed", host.WithDelay(100*time.Millisecond))
		running.Wait()
		if !slices.Equal(handled, []string{"due", "unnamed"}) {
			t.Errorf("handled %q, want the unnamed message too", handled)
		}
	}
	t.Run("memory", func(t *testing.T) { synctest.Test(t, func(t *testing.T) { check(t) }) })
	t.Run("SQLite", func(t *testing.T) {
		j, err := journal.Open(filepath.Join(t.TempDir(), "timers.db"))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { j.Close() })
		check(t, host.WithJournal(j))
	})
}

func TestHosttestSleepSendsEachMessageAtItsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var handled []string
		s, began := new(timerService), time.Now()
		s.handle = func(_ context.Context, m *host.Message[string]) error {
			handled = append(handled, fmt.Sprint(m.Value, " ", time.Since(began).Round(time.Second)))
			if m.Value == "unnamed" {
				return nil
			}
			return s.timers.PublishWith(m, m.Value, host.WithScheduleName("job"), host.WithSendAt(time.Now().Add(10*day)))
		}
		running := hosttest.StartService(t, s, hosttest.NewBroker())
		s.publish(t, "job")
		s.publish(t, "unnamed", host.WithDelay(15*day))
		running.Sleep(30 * day)
		if got := time.Since(began); got != 30*day {
			t.Errorf("slept for %v, want 30 days", got)
		}
		running.Wait()
		if want := []string{"job 0s", "job 240h0m0s", "unnamed 360h0m0s", "job 480h0m0s", "job 720h0m0s"}; !slices.Equal(handled, want) {
			t.Errorf("got %q, want %q", handled, want)
		}
	})
}

func TestHosttestRefusesToSleepInRealTime(t *testing.T) {
	tb := &failures{TB: t}
	running := hosttest.StartService(tb, forwarder("kafka", giveUp), hosttest.NewBroker())
	guard.Isolate(func() { running.Sleep(day) })
	if !strings.Contains(tb.text, "synctest.Test") {
		t.Errorf("Sleep failed with %q", tb.text)
	}
}

// SPDX-License-Identifier: Apache-2.0

package recipes

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
	_ "time/tzdata"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/service"
)

const day = 24 * time.Hour

// The guide uses these types, but does not define them.
type (
	Booking struct {
		ID    string
		Start time.Time
	}
	Order struct{ ID string }
)

var (
	checkoutService = serviceOf(registerCheckout)
	writeReport     host.Handler[time.Time]
)

func serviceOf(register func(*host.Host, *host.Endpoint)) service.Service {
	return service.Service{Register: func(h *host.Host) { register(h, h.Endpoint("broker", host.Plugin{Name: "postgres"}, nil)) }}
}

func TestReminderIsMovedOrCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var current *host.Host
		broker := hosttest.NewBroker()
		running := hosttest.StartService(t, serviceOf(func(h *host.Host, e *host.Endpoint) {
			current, reminders = h, host.To[Booking](h, e.To("reminders"))
		}), broker)
		moved, dropped := Booking{"moved", time.Now().Add(30 * day)}, Booking{"dropped", time.Now().Add(2 * day)}
		for _, b := range []Booking{{"moved", time.Now().Add(day)}, moved, dropped} {
			if err := remind(t.Context(), b); err != nil {
				t.Fatal(err)
			}
		}

		running.Sleep(day)
		if cancelled, err := forget(t.Context(), current, dropped); !cancelled {
			t.Errorf("the cancel found nothing: %v", err)
		}
		running.Sleep(29*day - time.Hour)
		running.Wait()
		if got := broker.Published("reminders"); len(got) != 1 || got[0].Text() != hosttest.JSON(moved).Text() {
			t.Errorf("got %v, want only %v", got, moved)
		}
	})
}

func TestCheckoutShipsOrCompensates(t *testing.T) {
	for paidAfter, want := range map[time.Duration]map[string]int{
		14 * time.Minute: {"charge": 1, "ship": 1},
		16 * time.Minute: {"charge": 1, "release": 1, "refund": 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			broker := hosttest.NewBroker()
			running := hosttest.StartService(t, checkoutService, broker)
			reserved, paid := hosttest.Encode(Order{"17"}), hosttest.Encode(Order{"17"})
			broker.Deliver("reserved", reserved, reserved)
			running.Sleep(paidAfter)
			broker.Deliver("paid", paid, paid)
			running.Sleep(day)
			running.Wait()

			for _, step := range []string{"charge", "ship", "release", "refund"} {
				if got := len(broker.Published(step)); got != want[step] {
					t.Errorf("paid after %v: got %d of %s, want %d", paidAfter, got, step, want[step])
				}
			}
		})
	}
}

// reportLog runs the recurring job, and records the local time at which each report is written.
type reportLog struct {
	*hosttest.Service
	broker  *hosttest.Broker
	written []string
	failing bool
}

// startReports starts the job at noon UTC on the given date.
func startReports(t *testing.T, date string) *reportLog {
	start, err := time.Parse(time.DateOnly, date)
	check(t, err)
	time.Sleep(time.Until(start) + day/2)
	location, err := time.LoadLocation(zone)
	check(t, err)
	r := &reportLog{broker: hosttest.NewBroker()}
	writeReport = func(context.Context, *host.Message[time.Time]) error {
		if r.failing {
			return host.DeadLetter(errors.New("no data"))
		}
		r.written = append(r.written, time.Now().In(location).Format("Jan 2 15:04"))
		return nil
	}
	r.Service = hosttest.StartService(t, serviceOf(registerReports), r.broker)
	r.seed(t)
	return r
}

func (r *reportLog) seed(t *testing.T) {
	check(t, r.Transact(func(tx host.Tx) error { return seed(t.Context(), tx) }))
}

func (r *reportLog) expect(t *testing.T, want ...string) {
	t.Helper()
	r.Wait()
	if !slices.Equal(r.written, want) {
		t.Errorf("got reports at %q, want %q", r.written, want)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func setTiming(t *testing.T, spec string) {
	original := timing
	t.Cleanup(func() { timing = original })
	timing = spec
}

func TestReportFollowsClockChanges(t *testing.T) {
	for _, tt := range []struct {
		name, timing, start string
		want                []string
	}{
		{"midnight in spring", timing, "2000-03-25", []string{"Mar 26 00:00", "Mar 27 00:00"}},
		{"midnight in autumn", timing, "2000-10-28", []string{"Oct 29 00:00", "Oct 30 00:00"}},
		{"skipped hour", "30 2 * * *", "2000-03-25", []string{"Mar 26 03:30", "Mar 27 02:30"}},
		{"repeated hour", "30 2 * * *", "2000-10-27", []string{"Oct 28 02:30", "Oct 29 02:30", "Oct 30 02:30"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			setTiming(t, tt.timing)
			synctest.Test(t, func(t *testing.T) {
				r := startReports(t, tt.start)
				for range tt.want {
					r.Sleep(day)
					r.seed(t) // schedule the job again, as each replica does at startup
				}
				r.expect(t, tt.want...)
			})
		})
	}
}

func TestSeriesSurvivesDeadTicks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, valid := startReports(t, "2000-01-01"), timing
		setTiming(t, "makes the tick's handler fail")
		r.Sleep(6 * day)
		timing = valid
		r.Sleep(2 * day)
		r.expect(t, "Jan 8 00:00", "Jan 9 00:00")
		if got := len(r.DeadLetters()); got != 6 {
			t.Errorf("got %d dead ticks, want 6", got)
		}
	})
}

func TestSeriesSurvivesDeadReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startReports(t, "2000-01-01")
		r.failing = true
		r.Sleep(8 * day)
		r.failing = false
		r.Sleep(day)
		r.expect(t, "Jan 10 00:00")
	})
}

func TestOverdueTicksRunOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		missed := make(map[time.Time][]host.SendOption)
		check(t, scheduleTicks(func(at time.Time, opts ...host.SendOption) error {
			missed[at] = opts
			return nil
		}))
		r := startReports(t, "2000-01-20")
		for range 2 {
			for at, opts := range missed {
				check(t, r.Transact(func(tx host.Tx) error { return host.PublishTx(t.Context(), tx, ticks, at, opts...) }))
			}
			r.Wait()
		}
		r.Sleep(day)
		r.expect(t, append(slices.Repeat([]string{"Jan 20 13:00"}, 7), "Jan 21 00:00")...)
	})
}

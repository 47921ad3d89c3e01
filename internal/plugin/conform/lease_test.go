// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/memtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// On an overloaded machine, leases can expire during a case. The injector simulates this by voiding the
// messages that the case already holds.
func TestLeasesMayExpireInTheMiddleOfACase(t *testing.T) {
	b := memtest.Start(t)
	caps := settings.Queue()
	caps.MaxHold = time.Hour
	source := settings.Source{Profiles: []settings.Profile{settings.ProfileOf(caps)}}
	subject := Subject{Path: b.Path, Settings: b.Settings.WithSource(settings.Rest, source), Quiet: 100 * time.Millisecond}.withDefaults()
	about, err := preflight(t.Context(), subject, Options{}, "lease")
	if err != nil {
		t.Fatal(err)
	}
	// The value is the number of initial Inject calls that void nothing. It is 2 for settle/beside, which
	// starts without credit.
	for id, skip := range map[string]int{"credit/release": 0, "settle/release": 0, "settle/identity": 0, "settle/beside": 2, "unsettled/after-close": 0} {
		t.Run(id, func(t *testing.T) {
			trial := newTrial(t.Context(), subject, Options{}, unsafeNameChars.ReplaceAllString(id, "-"))
			trial.Info = about
			trial.Subject.Inject = func(_ context.Context, at Place, ms []core.Message) error {
				for i, m := range ms {
					if skip <= 0 && i > 0 && i == len(ms)-1 {
						s, d := awaitDelivery(t, trial, keyOf(ms[0].Payload))
						b.Void(at.Name, true, nil)
						waittest.Until(t, "the suite has seen the void", func() bool { return s.isVoid(d) })
					}
					b.Publish(at.Name, memory.Message{Headers: m.Headers, Payload: m.Payload})
				}
				skip--
				return nil
			}
			cases := Cases()
			c := &cases[slices.IndexFunc(cases, func(c Case) bool { return c.ID == id })]
			trial.run(c)
			if r := trial.result(c, 0); r.Status != Passed {
				t.Errorf("%v: %s %q", r.Status, r.Reason, r.Faults)
			}
		})
	}
}

// awaitDelivery waits until the trial's newest process has delivered the message.
// It must be called from the goroutine of the case.
func awaitDelivery(t *testing.T, trial *Trial, key string) (sub *Sub, delivery *Delivery) {
	t.Helper()
	waittest.Until(t, "the suite has received "+key, func() bool {
		for _, s := range trial.processes[len(trial.processes)-1].subs {
			for _, d := range s.deliveries() {
				if d.Key == key {
					sub, delivery = s, d
				}
			}
		}
		return delivery != nil
	})
	return sub, delivery
}

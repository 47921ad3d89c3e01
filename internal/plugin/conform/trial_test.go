// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
)

func TestFailuresShowEachFixOnce(t *testing.T) {
	c := &Case{Fix: "Ack less.", Run: func(t *Trial) {
		t.failf("Count credit.", "window exceeded")
		t.Errorf("message %d was lost", 1)
		t.Errorf("message %d was lost", 1)
		t.abortf("Count credit.", "window exceeded again")
	}}
	trial := newTrial(t.Context(), Subject{}.withDefaults(), Options{}, "fix")
	trial.Info = &PluginInfo{}
	trial.run(c)
	want := []string{"window exceeded. Fix: Count credit.", "message 1 was lost. Fix: Ack less.", "window exceeded again"}
	if got := trial.result(c, 0).Faults; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestNoCaseOutlastsItsDeadline(t *testing.T) {
	for want, body := range map[string]func(*Trial){
		"did not end within 10m": func(t *Trial) { <-t.Ctx.Done() },
		"did not return":         func(t *Trial) { t.Feed(nil, 1) },
		"[never] did not arrive": func(t *Trial) {
			s := &Sub{t: t, queue: []*Delivery{{Key: "again"}}}
			t.Errorf("%v did not arrive", s.awaitAll([]string{"again", "never"}, time.Minute, func(d *Delivery) {
				time.Sleep(time.Second)
				s.queue = append(s.queue, d)
			}))
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			stuck := Subject{Inject: func(context.Context, Place, []core.Message) error {
				<-t.Context().Done()
				return nil
			}}
			c, trial := &Case{Run: body}, newTrial(t.Context(), stuck.withDefaults(), Options{}, "deadline")
			trial.Info = &PluginInfo{}
			trial.run(c)
			if got := trial.result(c, 0).Faults; len(got) != 1 || !strings.Contains(got[0], want) {
				t.Errorf("got %q, want only %q", got, want)
			}
		})
	}
}

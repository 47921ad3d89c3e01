// SPDX-License-Identifier: Apache-2.0

package host

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
)

// If a message cannot be snoozed, the engine falls back to a retry after the same delay. The Backoff and
// OnError rules do not change that fallback.
func TestSnoozeFallsBackToARetryWithTheSameDelay(t *testing.T) {
	rules, found := resolveRules([]Rule{
		Backoff(Constant(time.Hour)), OnError(When(func(error) bool { return true }), AsDrop), SnoozeLimit(3, time.Minute),
	}, nil)
	if len(found) > 0 || rules.maxSnoozes != 3 || rules.maxSnoozeTime != time.Minute {
		t.Fatalf("found %v, bounds %d in %v", found, rules.maxSnoozes, rules.maxSnoozeTime)
	}
	early := errors.New("too early")
	for name, c := range map[string]struct {
		err   error
		after time.Duration
		cause core.Cause
		text  string
	}{
		"plain":         {Snooze(time.Second, early), time.Second, core.CauseError, "too early"},
		"wrapped":       {fmt.Errorf("ship: %w", Snooze(time.Second, early)), time.Second, core.CauseError, "ship: too early"},
		"without cause": {Snooze(time.Second, nil), time.Second, core.CauseReturned, "snooze 1s"},
		"below 0":       {Snooze(-time.Second, nil), 0, core.CauseReturned, "snooze 0s"},
	} {
		t.Run(name, func(t *testing.T) {
			calls := outcomeMapper{rules: &rules}
			got := calls.classify(t.Context(), &settlement.Delivery{Number: 1}, c.err)
			want := core.Outcome{Kind: core.OutcomeRetryAfter, Cause: c.cause, After: c.after}
			if !got.Snooze || got.Outcome != want || got.Spent {
				t.Errorf("got %+v, want a snooze with the fallback %+v", got, want)
			}
			if c.err.Error() != c.text {
				t.Errorf("text %q, want %q", c.err, c.text)
			}
		})
	}
	if set, _ := resolveRules(nil, nil); set.maxSnoozes != 100 || set.maxSnoozeTime != time.Hour {
		t.Errorf("by default %d in %v", set.maxSnoozes, set.maxSnoozeTime)
	}
}

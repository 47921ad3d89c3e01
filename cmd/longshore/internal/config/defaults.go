// SPDX-License-Identifier: Apache-2.0

package config

import (
	"cmp"
	"strconv"
	"time"
)

// The outcomes that on_exit and on_status can assign to a failure.
const (
	OutcomeRetry      = "retry"
	OutcomeDrop       = "drop"
	OutcomeDeadLetter = "dead_letter"
	OutcomeGiveUp     = "give_up"
	OutcomeSnooze     = "snooze"
	OutcomeFailFast   = "fail_fast"
)

// eachDefaults calls the callback for every defaults section that applies to s: the endpoint's
// first, then the top-level one.
func (f *File) eachDefaults(s *Subscription, each func(path string, d *Defaults)) {
	if s.NoDefaults {
		return
	}
	if e := f.Endpoints[s.From]; e != nil && e.Defaults != nil {
		each("endpoints."+s.From+".defaults", e.Defaults)
	}
	if f.Defaults != nil {
		each("defaults", f.Defaults)
	}
}

// TimeoutOf returns how long the command of r may run.
func (f *File) TimeoutOf(r Route) time.Duration {
	t := r.Exec.Timeout
	f.eachDefaults(r.Subscription, func(_ string, d *Defaults) {
		if t == 0 && d.Exec != nil {
			t = d.Exec.Timeout
		}
	})
	if t == 0 {
		return DefaultExecTimeout
	}
	return time.Duration(t)
}

// OnExitOf returns the on_exit outcomes of r by exit status, merged with its defaults.
func (f *File) OnExitOf(r Route) map[int]string {
	out := map[int]string{}
	add := func(exits map[string]string) {
		for status, outcome := range exits {
			n, _ := strconv.Atoi(status) // the decoder has validated it
			if _, overridden := out[n]; !overridden {
				out[n] = outcome
			}
		}
	}
	add(r.Exec.OnExit)
	f.eachDefaults(r.Subscription, func(_ string, d *Defaults) {
		if d.Exec != nil {
			add(d.Exec.OnExit)
		}
	})
	return out
}

// SnoozeOf returns the snooze settings that apply to s, or nil if there are none.
func (f *File) SnoozeOf(s *Subscription) *Snooze {
	snooze := s.Snooze
	f.eachDefaults(s, func(_ string, d *Defaults) {
		if snooze == nil {
			snooze = d.Snooze
		}
	})
	return snooze
}

// IsLossy reports whether lossy applies to s.
func (f *File) IsLossy(s *Subscription) bool {
	lossy := s.Lossy
	f.eachDefaults(s, func(_ string, d *Defaults) { lossy = cmp.Or(lossy, d.Lossy) })
	return lossy != nil && *lossy
}

// HasServiceDefaults reports whether the defaults that come with a journal apply to s.
func (f *File) HasServiceDefaults(s *Subscription) bool { return f.Journal != nil && !f.IsLossy(s) }

// HasRetryLimit reports whether max_attempts, max_elapsed or the service defaults apply to s.
func (f *File) HasRetryLimit(s *Subscription) bool {
	limited := s.MaxAttempts > 0 || s.MaxElapsed > 0 || f.HasServiceDefaults(s)
	f.eachDefaults(s, func(_ string, d *Defaults) { limited = limited || d.MaxAttempts > 0 || d.MaxElapsed > 0 })
	return limited
}

// KeepOrderOf returns the keep_order that applies to s, or nil if no level sets it.
func (f *File) KeepOrderOf(s *Subscription) *KeepOrder {
	order := s.KeepOrder
	f.eachDefaults(s, func(_ string, d *Defaults) { order = cmp.Or(order, d.KeepOrder) })
	return order
}

// IsKeyedByTopic reports whether by_topic applies to s. It checks the subscription, then the endpoint's
// defaults, then the file's defaults, and uses the first level that sets by_topic or by_key.
func (f *File) IsKeyedByTopic(s *Subscription) bool {
	nearest := &s.Policy
	f.eachDefaults(s, func(_ string, d *Defaults) {
		if nearest.ByTopic == nil && nearest.ByKey == "" {
			nearest = &d.Policy
		}
	})
	return nearest.ByTopic != nil && *nearest.ByTopic
}

// WindowOf returns the window that applies to s. Unset limits are zero.
func (f *File) WindowOf(s *Subscription) Window {
	window := s.Window
	f.eachDefaults(s, func(_ string, d *Defaults) {
		if window == nil {
			window = d.Window
		}
	})
	if window == nil {
		return Window{}
	}
	return *window
}

// KindOrDefault returns Kind, or infers it from the other fields if it is unset.
func (b *Backoff) KindOrDefault() string {
	switch {
	case b.Kind != "":
		return b.Kind
	case b.Delays != nil:
		return BackoffDelays
	}
	return BackoffExponential
}

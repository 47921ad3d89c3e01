// SPDX-License-Identifier: Apache-2.0

package process

import (
	"time"

	"github.com/longshore-go/longshore/internal/base/backoff"
)

// RestartPolicy controls how a crashed plugin is restarted.
type RestartPolicy struct {
	Never   bool
	First   time.Duration // first delay, doubled after each crash, with jitter; default 250 ms
	Max     time.Duration // longest delay; default 30 s
	Crashes int           // number of crashes that opens the breaker; default 5
	Within  time.Duration // window for counting crashes; default 2 min
	// Optional keeps restarting the plugin while the breaker is open. If Never is also
	// set, the restarts end once a generation has been up.
	Optional bool
	Retry    time.Duration // delay between restarts while the breaker is open; default 1 min
}

// The defaults of RestartPolicy.
const (
	defaultFirst   = 250 * time.Millisecond
	defaultMax     = 30 * time.Second
	defaultCrashes = 5
	defaultWithin  = 2 * time.Minute
	defaultRetry   = time.Minute
)

// maxFirstConnectDelay replaces Max until an Optional plugin has connected once. The plugin then
// finds an available broker about as quickly as a running plugin would reconnect.
const maxFirstConnectDelay = 4 * time.Second

func (p RestartPolicy) withDefaults() RestartPolicy {
	set := func(d *time.Duration, to time.Duration) {
		if *d <= 0 {
			*d = to
		}
	}
	set(&p.First, defaultFirst)
	set(&p.Max, defaultMax)
	set(&p.Within, defaultWithin)
	set(&p.Retry, defaultRetry)
	if p.Crashes <= 0 {
		p.Crashes = defaultCrashes
	}
	return p
}

// breaker is a circuit breaker that counts crashes and decides whether to restart.
type breaker struct {
	policy       RestartPolicy
	crashes      []time.Time // times of the crashes within policy.Within, oldest first
	since        time.Time   // time of the first crash that counted toward opening the breaker
	totalCrashes int         // number of crashes counted from the time in the field above
	open         bool
	onTrial      bool // the current generation was started while the breaker was open
}

func newBreaker(p RestartPolicy) breaker { return breaker{policy: p.withDefaults()} }

// recordCrash records the crash of a generation. It returns the delay before the next
// start, and an error if the breaker is open or restarts are disabled.
func (b *breaker) recordCrash(startedAt, now time.Time, f *failure) (time.Duration, *CrashError) {
	expired := 0
	for expired < len(b.crashes) && now.Sub(b.crashes[expired]) > b.policy.Within {
		expired++
	}
	b.crashes = append(b.crashes[expired:], now)
	b.totalCrashes++

	// A trial generation is one started while the breaker was open. If it crashes
	// quickly, the breaker reopens immediately.
	trialFailed := b.onTrial && now.Sub(startedAt) < b.policy.Within
	if !trialFailed && !b.policy.Never && len(b.crashes) < b.policy.Crashes {
		b.onTrial = false
		return b.restartDelay(), nil
	}
	if !trialFailed && !b.open {
		b.since, b.totalCrashes = b.crashes[0], len(b.crashes)
	}
	b.open, b.onTrial = true, true
	b.crashes = b.crashes[:0]
	return b.policy.Retry, &CrashError{
		Crashes: b.totalCrashes, Since: b.since, Never: b.policy.Never, Cause: f.cause, Stderr: f.stderr,
	}
}

// recordUp closes the breaker and reports whether it was open.
func (b *breaker) recordUp() bool {
	wasOpen := b.open
	b.open = false
	return wasOpen
}

func (b *breaker) restartDelay() time.Duration {
	d := backoff.Delay(b.policy.First, b.policy.Max, len(b.crashes)-1)
	// Jitter separates plugins that crashed together. It only lengthens the delay, so
	// that no restart comes earlier than the policy allows.
	return d + min(backoff.Jitter(d/4, 1), b.policy.Max-d)
}

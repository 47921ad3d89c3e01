// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"time"
)

func leakCases() []Case {
	return []Case{{
		ID: "leak/subscribe-close", Section: sectionStreams,
		Claim:   "Opening and then closing or canceling 200 subscriptions leaks no descriptors, threads, processes or memory.",
		Fix:     "Free a subscription's connections, files, threads and buffers when its stream ends, including when it is canceled.",
		Applies: ifSubscribes, ReadsProcfs: true,
		Exclusive: true, Run: caseNoSubscriptionLeak,
	}}
}

const (
	// The warm-up rounds fill caches and pools before the measured rounds.
	leakWarmupRounds, leakRounds = 20, 200
	// In every leakPeriod subscriptions, one receives a message and one is canceled.
	leakPeriod = 10

	// Growth up to these amounts is normal for a language runtime and does not count as
	// a leak.
	fdSlack     = 2
	threadSlack = 4
	memorySlack = 16 << 20

	// resourceCleanupTimeout is how long a plugin may take to free resources in the
	// background. It is extended on a busy machine.
	resourceCleanupTimeout = 2 * time.Second
)

// caseNoSubscriptionLeak compares resource usage before and after many subscriptions.
func caseNoSubscriptionLeak(t *Trial) {
	p := t.StartConnected()
	feed := t.Info.whyCannotFeed() == ""
	if feed && t.Subject.Inject == nil {
		p.Publisher() // open the stream before measuring
	}
	before := t.runSubscribeCycles(p, leakWarmupRounds, feed)
	warmThreads := before.threads
	after := t.awaitResourcesFreed(p, before, t.runSubscribeCycles(p, leakRounds, feed))
	if after.rss > before.rss+memorySlack {
		// Measure a second time. Uncollected garbage raises memory use only once, but a leak
		// keeps raising it.
		before.rss = after.rss
		after = t.awaitResourcesFreed(p, before, t.runSubscribeCycles(p, leakRounds, feed))
	}
	if growth := after.fds - before.fds; growth > fdSlack {
		t.Errorf("%d subscribe cycles leaked %d descriptors: %d before, %d after", leakRounds, growth, before.fds, after.fds)
	}
	if growth := after.threads - warmThreads; growth > threadSlack {
		t.Errorf("%d subscribe cycles leaked %d threads: peak %d in the first %d cycles, %d afterwards", leakRounds, growth, warmThreads, leakWarmupRounds, after.threads)
	}
	if growth := after.rss - before.rss; growth > memorySlack {
		t.Errorf("%d subscribe cycles leaked %d MiB of memory", leakRounds, growth>>20)
	}
	if n := len(after.children) - len(before.children); n > 0 {
		t.Errorf("%d subscribe cycles leaked %d processes", leakRounds, n)
	}
	t.Notef("%d rounds: descriptors %d to %d, threads %d to %d, memory %d to %d KiB", leakRounds,
		before.fds, after.fds, warmThreads, after.threads, before.rss>>10, after.rss>>10)
	p.Close()
}

// awaitResourcesFreed polls for up to resourceCleanupTimeout, until descriptor and memory usage are
// close to the snapshot "before". It returns the snapshot "after", updated with the last readings.
func (t *Trial) awaitResourcesFreed(p *Process, before, after resourceUsage) resourceUsage {
	for retry := t.poller(scaleByLoad(resourceCleanupTimeout)); ; {
		usage := readUsage(p.PID())
		after.fds, after.rss, after.children = usage.fds, usage.rss, usage.children
		if after.fds <= before.fds+fdSlack && after.rss <= before.rss+memorySlack || !retry() {
			return after
		}
	}
}

// runSubscribeCycles opens and closes n subscriptions. It returns the final resource
// usage, with the peak thread count.
func (t *Trial) runSubscribeCycles(p *Process, n int, feed bool) resourceUsage {
	threads := 0
	for i := range n {
		s := p.resubscribe() // the previous stream may still be closing
		if i%leakPeriod == leakPeriod/2 {
			s.Cancel()
			p.forgetSub(s)
			continue
		}
		if feed && i%leakPeriod == 0 {
			s.Finish(s.feedAndTake(1)...)
			s.Barrier()
			threads = max(threads, readUsage(p.PID()).threads)
		}
		s.End()
		p.forgetSub(s)
	}
	usage := readUsage(p.PID())
	usage.threads = max(usage.threads, threads)
	return usage
}

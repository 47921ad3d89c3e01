// SPDX-License-Identifier: Apache-2.0

package conform

import "time"

func leakCases() []Case {
	return []Case{{
		ID: "leak/subscribe-close", Section: sectionStreams,
		Claim:     "Opening and then closing or canceling 200 subscriptions leaks no descriptors, threads, processes or memory.",
		Fix:       "Free a subscription's connections, files, threads and buffers when its stream ends, including when it is canceled.",
		Applies:   ifSubscribes,
		Needs:     func(*PluginInfo) string { return missingProcfs() },
		Exclusive: true, Run: leakSubscribeClose,
	}}
}

const (
	// The warm-up rounds fill caches and pools before the measured rounds.
	leakWarmupRounds, leakRounds = 20, 200
	// In every leakPeriod rounds, one delivers a message and another is canceled.
	leakPeriod = 10

	// Allowances for normal variation in a language runtime.
	fdSlack     = 2
	threadSlack = 4
	memorySlack = 16 << 20

	// releaseTimeout is how long background cleanup may take. It is scaled by load.
	releaseTimeout = 2 * time.Second
)

// leakSubscribeClose compares resource usage before and after many subscriptions.
func leakSubscribeClose(t *Trial) {
	p := t.StartConnected()
	feed := t.Info.whyCannotFeed() == ""
	if feed && t.Subject.Inject == nil {
		p.Publisher() // open the stream before measuring
	}
	before := t.subscribeCycles(p, leakWarmupRounds, feed)
	warmThreads := before.threads
	after := t.awaitRelease(p, before, t.subscribeCycles(p, leakRounds, feed))
	if after.rss > before.rss+memorySlack {
		// Uncollected garbage grows memory once, but a leak grows it every time.
		before.rss = after.rss
		after = t.awaitRelease(p, before, t.subscribeCycles(p, leakRounds, feed))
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

// awaitRelease polls until descriptors and memory are back near before, or until
// releaseTimeout. It returns now with the latest readings.
func (t *Trial) awaitRelease(p *Process, before, now resourceUsage) resourceUsage {
	for retry := t.poller(scaleByLoad(releaseTimeout)); ; {
		h := readUsage(p.PID())
		now.fds, now.rss, now.children = h.fds, h.rss, h.children
		if now.fds <= before.fds+fdSlack && now.rss <= before.rss+memorySlack || !retry() {
			return now
		}
	}
}

// subscribeCycles opens and closes n subscriptions. It returns the final resource
// usage, with the peak thread count.
func (t *Trial) subscribeCycles(p *Process, n int, feed bool) resourceUsage {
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
	h := readUsage(p.PID())
	h.threads = max(h.threads, threads)
	return h
}

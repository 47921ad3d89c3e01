// SPDX-License-Identifier: Apache-2.0

package replay

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

func TestReplayProgress(t *testing.T) {
	const running, done, stopped = dlq.ReplayRunning, dlq.ReplayDone, dlq.ReplayStopped
	type options = dlq.ReplayOptions
	keepGoing := options{KeepGoing: true}
	waits := always(outcome{core.VerdictRequeue, time.Hour})
	everyFifthSucceeds := func(letter, _ int) outcome {
		if letter%5 == 0 {
			return succeeds
		}
		return fails
	}
	// Each replay has 1,000 letters and runs for 10.5 s.
	for name, tt := range map[string]struct {
		size    int
		options options
		handle  func(letter, attempt int) outcome
		want    counts
	}{
		"deletes the letters that succeed":       {0, options{}, always(succeeds), counts{1000, 0, 0, done}},
		"starts only the trial at first":         {0, options{}, always(outcome{}), counts{5, 1000, 0, running}},
		"counts waiting letters as in the trial": {0, options{}, waits, counts{5, 1000, 0, running}},
		"stops when the trial fails":             {0, options{Trial: 3}, always(fails), counts{3, 997, 3, stopped}},
		"counts only failures in a row":          {0, options{}, everyFifthSucceeds, counts{1000, 0, 800, done}},
		"keeps going if asked":                   {0, keepGoing, always(fails), counts{1000, 0, 1000, done}},
		"queues twice the workers' capacity":     {0, keepGoing, always(outcome{}), counts{20, 1000, 0, running}},
		"holds at most 16 MiB":                   {1 << 20, keepGoing, waits, counts{16, 1000, 0, running}},
		"frees the bytes of finished letters":    {1 << 20, keepGoing, always(succeeds), counts{1000, 0, 0, done}},
		"keeps to its rate":                      {0, options{Rate: 1}, always(succeeds), counts{11, 989, 0, running}},
		// The replayer reads 20 letters at a time, so it stops at 260.
		"reads no more while 256 wait for a retry": {0, keepGoing, waits, counts{260, 1000, 0, running}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(1000, tt.size, tt.options, tt.handle)
				r, _ := f.start(t, 0)
				time.Sleep(10500 * time.Millisecond)
				f.expect(t, tt.want)
				if r.Busy() != (tt.want.state == running) {
					t.Errorf("busy: %t", r.Busy())
				}
			})
		})
	}
}

func TestReadsFollowThePaceOfTheHandlers(t *testing.T) {
	for name, tt := range map[string]struct {
		letters        int
		options        dlq.ReplayOptions
		reads, largest int
	}{
		"fast": {5000, dlq.ReplayOptions{}, 14, 1024},
		"slow": {10, dlq.ReplayOptions{Rate: 1}, 11, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(tt.letters, 0, tt.options, always(succeeds))
				f.start(t, 0)
				time.Sleep(time.Minute)
				f.expect(t, counts{tt.letters, 0, 0, dlq.ReplayDone})
				if len(f.reads) > tt.reads || slices.Max(f.reads) != tt.largest {
					t.Errorf("got reads of %v letters, want at most %d reads, the largest of %d", f.reads, tt.reads, tt.largest)
				}
			})
		})
	}
}

func TestLettersThatWereReadAheadAreNotQueuedAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const fast, window, deleted = 700, 20, 750
		var started []int
		f := newFixture(1000, 0, dlq.ReplayOptions{KeepGoing: true}, func(letter, _ int) outcome {
			started = append(started, letter)
			if letter > fast && letter <= fast+window {
				return outcome{}
			}
			return succeeds
		})
		f.start(t, 0)
		time.Sleep(pageLifetime + time.Nanosecond)
		f.expect(t, counts{fast + window, 1000 - fast, 0, dlq.ReplayRunning})
		f.do(func() {
			f.pending = slices.DeleteFunc(f.pending, func(l dlq.Letter) bool { return number(l.ID) == deleted })
			for _, item := range f.queued {
				item.Settle(frame.VerdictRun{Kind: core.VerdictAck})
				item.Recycle()
			}
			f.queued = nil
		})
		f.expect(t, counts{999, 0, 0, dlq.ReplayDone})
		if !slices.IsSorted(started) {
			t.Errorf("the letters started out of order: %v", started)
		}
	})
}

func TestFailedLetterIsRetriedOnTimeAndKeepsItsHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const delay = 1234 * time.Millisecond
		f := newFixture(1, 0, dlq.ReplayOptions{}, func(_, attempt int) outcome {
			return []outcome{{core.VerdictRequeue, delay}, fails}[attempt-1]
		})
		f.start(t, 0)
		time.Sleep(delay - 1)
		f.expect(t, counts{1, 1, 0, dlq.ReplayRunning})
		time.Sleep(time.Nanosecond)
		f.expect(t, counts{2, 0, 1, dlq.ReplayDone})
		want := []dlq.Attempt{{Number: 1, Error: "still broken", Replay: "r"}, {Number: 2, Error: "still broken", Replay: "r"}}
		if l := f.failed[0]; l.Replays != 1 || l.Error != "still broken" || !slices.Equal(l.History, want) {
			t.Errorf("got %+v", l)
		}
	})
}

func TestCancelledReplayWithdrawsItsQueuedLetters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(10, 0, dlq.ReplayOptions{}, always(outcome{}))
		r, _ := f.start(t, 0)
		f.do(func() { f.replay.State = dlq.ReplayCancelled })
		time.Sleep(2 * time.Second)
		f.expect(t, counts{5, 10, 0, dlq.ReplayCancelled})
		if len(f.queued) > 0 || r.Busy() {
			t.Errorf("%d letters are queued, busy: %t", len(f.queued), r.Busy())
		}
	})
}

func TestReplayWaitsForAFailingStoreAndResumesAfterShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(10, 0, dlq.ReplayOptions{Rate: 1}, always(succeeds))
		f.broken = true
		_, stop := f.start(t, 0)
		time.Sleep(1500 * time.Millisecond)
		f.expect(t, counts{0, 10, 0, dlq.ReplayRunning}) // to detect crashes, the replayer must record its start in the store first
		f.do(func() { f.broken = false })
		time.Sleep(1501 * time.Millisecond)
		stop()
		f.expect(t, counts{2, 8, 0, dlq.ReplayRunning})
		f.start(t, 0)
		time.Sleep(10 * time.Second)
		f.expect(t, counts{10, 0, 0, dlq.ReplayDone})
	})
}

func TestStartIsRecordedUntilACleanShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(1, 0, dlq.ReplayOptions{}, always(outcome{}))
		f.replay.Starts = 2
		r, stop := f.start(t, 0)
		f.expect(t, counts{1, 1, 0, dlq.ReplayRunning})
		if f.replay.Starts != 3 {
			t.Errorf("while a handler runs: got %d starts, want 3", f.replay.Starts)
		}
		r.Stop()
		stop()
		if f.replay.Starts != 0 {
			t.Errorf("after shutdown: got %d starts, want 0", f.replay.Starts)
		}
	})
}

func TestStartIsNotCountedWhileLettersOnlyWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var starts []int // the replay's stored Starts at the beginning of each attempt
		var f *fixture
		f = newFixture(1, 0, dlq.ReplayOptions{}, func(int, int) outcome {
			starts = append(starts, f.replay.Starts)
			return outcome{core.VerdictRequeue, time.Minute}
		})
		f.replay.Starts = 1
		f.start(t, 0)
		time.Sleep(61 * time.Second)
		f.do(func() { starts = append(starts, f.replay.Starts) })
		if want := []int{2, 2, 1}; !slices.Equal(starts, want) {
			t.Errorf("got %v, want %v", starts, want)
		}
	})
}

func TestTrialIsNotRepeatedAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(10, 0, dlq.ReplayOptions{}, always(outcome{core.VerdictRequeue, time.Hour}))
		f.replay.Succeeded = dlq.DefaultTrial
		f.start(t, 0)
		f.expect(t, counts{10, 10, 0, dlq.ReplayRunning})
	})
}

func TestAnotherTargetGetsNoDataOfTheLettersTransport(t *testing.T) {
	for want, p := range map[string]dlq.Replay{
		"carry 1, identity i": {Subscription: "orders", ReplayOptions: dlq.ReplayOptions{ToSubscription: "orders"}},
		"carry 1, identity ":  {Subscription: "old", ReplayOptions: dlq.ReplayOptions{ToSubscription: "orders"}},
		"carry , identity ":   {Endpoint: "old", Subscription: "orders", ReplayOptions: dlq.ReplayOptions{ToEndpoint: "in"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(1, 0, p.ReplayOptions, always(outcome{}))
			f.replay.Endpoint, f.replay.Subscription, f.pending[0].Identity = cmp.Or(p.Endpoint, "in"), p.Subscription, []byte("i")
			f.start(t, 0)
			f.expect(t, counts{1, 1, 0, dlq.ReplayRunning})
			if l := f.queued[0].Local; fmt.Sprintf("carry %s, identity %s", l.Delivery.Carry, l.Identity) != want {
				t.Errorf("got %q and %q, want %s", l.Delivery.Carry, l.Identity, want)
			}
		})
	}
}

func TestReplayThatCannotRunStopsWithTheReason(t *testing.T) {
	for reason, change := range map[string]func(*dlq.Replay){
		"crashed 3 times": func(p *dlq.Replay) { p.Starts = 3 },
		"no handler for renamed@in: add one, or replay to another subscription": func(p *dlq.Replay) { p.Subscription = "renamed" },
		"it has orders": func(p *dlq.Replay) { p.ToSubscription = "typo" },
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(1, 0, dlq.ReplayOptions{}, always(succeeds))
			change(&f.replay)
			f.start(t, 0)
			f.expect(t, counts{0, 1, 0, dlq.ReplayStopped})
			if !strings.Contains(f.replay.Reason, reason) {
				t.Errorf("got %q, want %q", f.replay.Reason, reason)
			}
		})
	}
}

func TestRetentionIsAppliedAtStartupAndEveryMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		forever, hour := new(fixture), new(fixture)
		forever.start(t, 0)
		hour.start(t, time.Hour)
		first := time.Now().Add(-time.Hour)
		second := first.Add(time.Minute)
		time.Sleep(2*time.Minute - 1)
		synctest.Wait()
		if !slices.EqualFunc(hour.expired, []time.Time{first, first, second, second}, time.Time.Equal) || len(forever.expired) > 0 {
			t.Errorf("got %v, and %v without a retention", hour.expired, forever.expired)
		}
	})
}

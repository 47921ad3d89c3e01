// SPDX-License-Identifier: Apache-2.0

package publishing_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/pluginapi"
)

// flights records which messages the host publishes concurrently.
type flights struct {
	mu       sync.Mutex
	byTime   map[int64][]string
	failures map[string][]core.FaultCode // the faults to inject for each payload; each fails one publish
}

func (f *flights) publish(m pluginapi.Outgoing) *pluginapi.Receipt {
	f.mu.Lock()
	defer f.mu.Unlock()
	payload, now := string(m.Message.Payload), time.Now().UnixNano()
	text := payload
	if m.Chain != 0 {
		text = fmt.Sprint(m.ChainIndex, ":", payload)
	}
	f.byTime[now] = append(f.byTime[now], text)
	codes := f.failures[payload]
	if len(codes) == 0 {
		return nil
	}
	f.failures[payload] = codes[1:]
	return new(pluginapi.Refused(&core.Fault{Code: codes[0], Message: "refused"}))
}

func (f *flights) String() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	var all []string
	for _, at := range slices.Sorted(maps.Keys(f.byTime)) {
		slices.Sort(f.byTime[at])
		all = append(all, strings.Join(f.byTime[at], " "))
	}
	return strings.Join(all, ", ")
}

func TestOutboxPublishesConcurrentlyOnlyWhereOrderAllows(t *testing.T) {
	type failures = map[string][]core.FaultCode
	byKey, smallWindow := host.WithOutboxOrderByKey(), host.WithPublishWindow(8, 1<<20)
	for name, c := range map[string]struct {
		options  []host.Option
		chains   bool
		commit   string // the payloads to commit; each starts with its one-letter key
		failures failures
		want     string
		parked   []string
	}{
		"one message by default": {commit: "a1 b1 a2", want: "a1, b1, a2"},
		"one of each key":        {options: []host.Option{byKey}, commit: "a1 a2 b1 c1 b2 a3", want: "a1 b1 c1, a2 b2, a3"},
		"one without a key":      {options: []host.Option{byKey}, commit: "1 2 a1", want: "1 a1, 2"},
		"keys take a quarter of the window": {
			options: []host.Option{byKey, smallWindow}, commit: "a1 b1 c1", want: "a1 b1, c1",
		},
		"a key waits behind its failed message": {
			options: []host.Option{byKey}, commit: "a1 a2 b1 b2", failures: failures{"a1": {core.FaultExhausted}},
			want: "a1 b1, b2, a1, a2",
		},
		"one message tries a failing destination": {
			options: []host.Option{byKey}, commit: "a1 b1",
			failures: failures{"a1": {core.FaultNotFound, core.FaultNotFound}, "b1": {core.FaultNotFound}},
			want:     "a1 b1, a1, a1, b1",
		},
		"a chain": {chains: true, commit: "a1 a2 b1", want: "0:a1 1:a2 2:b1"},
		"chains take a quarter of the window": {
			options: []host.Option{smallWindow}, chains: true, commit: "1 2 3 4", want: "0:1 1:2, 0:3 1:4",
		},
		"a chain is repeated from an outage on": {
			chains: true, commit: "1 2 3", failures: failures{"2": {core.FaultTimeout}}, want: "0:1 1:2 2:3, 2, 3",
		},
		"a chain parks only the message at fault": {
			chains: true, commit: "1 2 3", failures: failures{"2": {core.FaultTooLarge, core.FaultTooLarge}, "3": {core.FaultCanceled}},
			want: "0:1 1:2 2:3, 2, 3", parked: []string{"2"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				db := memjournal.New()
				for payload := range strings.FieldsSeq(c.commit) {
					key := host.WithKey(payload[:len(payload)-1])
					if err := host.PublishTx(t.Context(), db, rig.Dest("out", "events"), []byte(payload), key); err != nil {
						t.Fatal(err)
					}
				}
				q, got := rig.NewQueues(), &flights{byTime: make(map[int64][]string), failures: c.failures}
				q.Publishing.Chains, q.Published, q.Latency = c.chains, got.publish, time.Millisecond
				s := rig.NewService(t, append(c.options, host.WithJournal(db.Open("a", nil)))...)
				rig.Attach(s.Host, "out", q)
				s.Serve(t)
				time.Sleep(4 * time.Second) // too short for a parked message to be retried
				waiting, parked := rig.Outbox{T: t, DB: db}.State()
				if got.String() != c.want || waiting > 0 || !slices.Equal(parked, c.parked) {
					t.Errorf("got %q with %d waiting and %q parked, want %q with %q parked", got, waiting, parked, c.want, c.parked)
				}
			})
		})
	}
}

func TestOutboxIsReadWithoutPauseOnlyWhileItHasABacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const poll = 40 * time.Millisecond
		db, q := memjournal.New(), rig.NewQueues()
		o, sent := rig.Outbox{T: t, DB: db}, make(chan time.Time, 601)
		o.Commit(rig.Dest("out", "events"), numerals(0, 600)...) // enough for three reads of the outbox
		q.Published = func(m pluginapi.Outgoing) *pluginapi.Receipt {
			if string(m.Message.Payload) == "599" {
				o.Commit(rig.Dest("out", "events"), "late")
			}
			sent <- time.Now()
			return nil
		}
		s := rig.NewService(t, host.WithJournal(db.Open("a", nil)))
		rig.Attach(s.Host, "out", q)
		s.Serve(t)
		times := make([]time.Time, cap(sent))
		for i := range times {
			times[i] = <-sent
		}
		backlog, late := times[599].Sub(times[0]), times[600].Sub(times[0])
		if backlog != 0 || late != poll {
			t.Errorf("the backlog took %v and the next message %v, want 0s and %v", backlog, late, poll)
		}
	})
}

// watchedJournal lets a test signal writes to the outbox, and counts the host's reads of it.
type watchedJournal struct {
	*memjournal.Journal
	written atomic.Pointer[func()]
	reads   atomic.Int64
}

func (j *watchedJournal) Shared() shared.Store { return j }

func (j *watchedJournal) WatchOutbox(_ string, written func()) { j.written.Store(&written) }

func (j *watchedJournal) ReadOutbox(ctx context.Context, endpoint string, busy []int64, n int) ([][]stored.Outgoing, bool, error) {
	j.reads.Add(1)
	return j.Journal.ReadOutbox(ctx, endpoint, busy, n)
}

func TestOutboxIsReadSoonAfterAnOccasionalWriteOfItsOwnHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ms = time.Millisecond
		db, q := memjournal.New(), rig.NewQueues()
		o, j, sent := rig.Outbox{T: t, DB: db}, &watchedJournal{Journal: db.Open("a", nil)}, make(chan time.Time, 1000)
		q.Published = func(pluginapi.Outgoing) *pluginapi.Receipt {
			sent <- time.Now()
			return nil
		}
		o.Commit(rig.Dest("out", "events"), "makes the host the relay")
		s := rig.NewService(t, host.WithJournal(j))
		rig.Attach(s.Host, "out", q)
		s.Serve(t)
		<-sent
		written := *j.written.Load()
		for _, untilCommit := range []time.Duration{0, 3 * ms, 10 * ms} {
			time.Sleep(time.Second + 7*ms)
			written()
			time.Sleep(untilCommit)
			o.Commit(rig.Dest("out", "events"), "x")
			committed := time.Now()
			if late := (<-sent).Sub(committed); late > max(untilCommit, ms) {
				t.Errorf("a commit %v after its write was published after %v", untilCommit, late)
			}
		}
		// Signal writes that never commit. They must add only a few reads to the usual 25 polls a second.
		for _, gap := range []time.Duration{time.Second, 2 * ms} {
			time.Sleep(time.Second)
			before := j.reads.Load()
			for range time.Second / gap {
				written()
				time.Sleep(gap)
			}
			if reads := j.reads.Load() - before; reads > 25+7 {
				t.Errorf("with a write every %v, the outbox was read %d times in a second", gap, reads)
			}
		}
	})
}

func TestDelayedOutboxMessageWaitsBehindAnEarlierOne(t *testing.T) {
	for _, mode := range []string{"serial", "by key", "chains"} {
		t.Run(mode, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				db, q := memjournal.New(), rig.NewQueues()
				o, to := rig.Outbox{T: t, DB: db}, rig.Dest("out", "events")
				o.Commit(to, "first")
				for _, delay := range []time.Duration{3 * time.Second, time.Hour} {
					if err := host.PublishTx(t.Context(), db, to, []byte(delay.String()), host.WithDelay(delay)); err != nil {
						t.Fatal(err)
					}
				}
				outageEnd := time.Now().Add(10 * time.Second)
				q.Publishing.Chains = mode == "chains"
				q.Published = func(m pluginapi.Outgoing) *pluginapi.Receipt {
					if string(m.Message.Payload) == "first" && time.Now().Before(outageEnd) {
						return new(pluginapi.Refused(&core.Fault{Code: core.FaultExhausted, Message: "nearly full"}))
					}
					return nil
				}
				options := []host.Option{host.WithJournal(db.Open("a", nil))}
				if mode == "by key" {
					options = append(options, host.WithOutboxOrderByKey())
				}
				s := rig.NewService(t, options...)
				rig.Attach(s.Host, "out", q)
				s.Serve(t)
				time.Sleep(time.Minute)
				waiting, stored := o.State()
				if got, want := fmt.Sprint(q.Texts("events"), waiting, stored), "[first 3s] 0 [1h0m0s]"; got != want {
					t.Errorf("got %s as published, waiting and stored, want %s", got, want)
				}
			})
		})
	}
}

func commitWithKey(o rig.Outbox, name, key, payload string) {
	if err := host.PublishTx(o.T.Context(), o.DB, rig.Dest("in", name), []byte(payload), host.WithKey(key)); err != nil {
		o.T.Fatal(err)
	}
}

func TestFailingNameHoldsUpOnlyItsKeysUnderOrderAcrossNames(t *testing.T) {
	const waiting = 200 // more than the relay publishes at once
	for name, refuses := range map[string]bool{"refuses": true, "does not answer": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				db, q, repair := memjournal.New(), rig.NewQueues(), time.Now().Add(20*time.Second)
				o := rig.Outbox{T: t, DB: db}
				s := rig.NewService(t, host.WithOutboxOrderAcrossNames(), host.WithJournal(db.Open("a", nil)))
				rig.Attach(s.Host, "in", q)
				q.SilentUntil = map[string]time.Time{"orders.paid": repair}
				q.Published = func(m pluginapi.Outgoing) *pluginapi.Receipt {
					if refuses && m.Message.Name == "orders.paid" && time.Now().Before(repair) {
						return new(pluginapi.Refused(&core.Fault{Code: core.FaultNotFound}))
					}
					return nil
				}
				for _, key := range numerals(0, waiting) {
					commitWithKey(o, "orders.paid", key, "paid")
					commitWithKey(o, "orders.closed", key, "after paid")
				}
				commitWithKey(o, "orders.closed", "other", "unrelated")
				s.Serve(t)
				time.Sleep(5 * time.Second)
				if got := q.Took("orders.closed"); len(got) != 1 || string(got[0].Payload) != "unrelated" {
					t.Errorf("got %d messages, want only the unrelated one", len(got))
				}
				time.Sleep(time.Until(repair) + 10*time.Second)
				if got := len(q.Took("orders.closed")); got != waiting+1 {
					t.Errorf("got %d messages after the repair, want %d", got, waiting+1)
				}
			})
		})
	}
}

func TestOutboxMessageKeepsItsOwnDedupIDWhenItIsResent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db, q := memjournal.New(), rig.NewQueues()
		sameID := host.WithHeader(core.IDHeader, "same")
		for _, option := range []host.SendOption{sameID, sameID, host.WithDedupID("mine")} {
			if err := host.PublishTx(t.Context(), db, rig.Dest("out", "events"), []byte("x"), option); err != nil {
				t.Fatal(err)
			}
		}
		q.Publishing.Dedups = true
		ids, tries := make(chan string, 4), 0
		q.Published = func(m pluginapi.Outgoing) *pluginapi.Receipt {
			ids <- m.DedupID
			tries++
			if tries == 1 {
				return new(pluginapi.Unknown(&core.Fault{Code: core.FaultTimeout, Transient: true}))
			}
			return nil
		}
		startRelay(t, db, q)
		if first, again, second, given := <-ids, <-ids, <-ids, <-ids; first == "" || again != first || second == first || given != "mine" {
			t.Errorf("got %q, want one ID twice, another one, and the user's", []string{first, again, second, given})
		}
	})
}

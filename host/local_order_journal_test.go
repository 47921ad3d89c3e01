// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
)

// stallingJournal lets a test act while one call to the journal is in flight.
type stallingJournal struct {
	*journal.Journal
	stallWrite   atomic.Bool // the next WriteLocal stalls
	stallKeyLoad atomic.Bool // the next HeldKeys stalls
	stalled      atomic.Bool
	result       chan error // ends the stall; nil lets the call go on
}

func newStallingJournal(r *localRig) *stallingJournal {
	j := &stallingJournal{Journal: r.store.j, result: make(chan error, 1)}
	r.wrap = j
	return j
}

func (j *stallingJournal) WriteLocal(ctx context.Context, b localretry.Batch) error {
	if err := j.stallOnce(ctx, &j.stallWrite); err != nil {
		return err
	}
	return j.Journal.WriteLocal(ctx, b)
}

func (j *stallingJournal) HeldKeys(ctx context.Context, endpoint, subscription string, each func(string, int)) error {
	if err := j.stallOnce(ctx, &j.stallKeyLoad); err != nil {
		return err
	}
	return j.Journal.HeldKeys(ctx, endpoint, subscription, each)
}

func (j *stallingJournal) stallOnce(ctx context.Context, armed *atomic.Bool) error {
	if !armed.Swap(false) {
		return nil
	}
	j.stalled.Store(true)
	defer j.stalled.Store(false)
	select {
	case err := <-j.result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func TestKeyKeepsItsOrderAfterAFailedJournalWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, acksOnly(), true)
		j := newStallingJournal(r)
		r.start(failsAsNamed, host.ByKey(), host.KeepOrder(), every(time.Minute))
		j.stallWrite.Store(true)
		r.send("a1!1")
		r.expect("[a1!1#1@0s] true", r.after(time.Second), j.stalled.Load())

		r.send("a2", "a3") // their writes queue up behind the one that is about to fail
		r.expect("[] 0", r.after(time.Second), r.acked())
		j.result <- errBroken
		r.expect("[a1!1#2@1m0s a2#1@1m0s a3#1@1m0s] 3", r.after(5*time.Minute), r.acked())
	})
}

func TestKeyStaysHeldIfItFailsWhileHeldKeysAreReloaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, acksOnly(), true)
		j := newStallingJournal(r)
		r.start(failsAsNamed, host.ByKey(), host.KeepOrder(), every(time.Minute))
		r.send("b1!1")
		r.expect("[b1!1#1@0s]", r.after(time.Second))

		// An operator cancels the retry, which makes the host reload the held keys.
		j.stallKeyLoad.Store(true)
		_, err := r.store.Cancel(t.Context(), journal.Filter{})
		r.store.check(err)
		r.expect("[] true", r.after(4*time.Second), j.stalled.Load())

		r.send("a1!1") // the reload cannot see this retry, because it is not written yet
		j.result <- nil
		r.expect("[a1!1#1@5s]", r.after(time.Second))
		r.send("a2", "b2")
		r.expect("[b2#1@6s a1!1#2@1m5s a2#1@1m5s]", r.after(5*time.Minute))
	})
}

func TestBusyRetriesSkipMostReadsOfASharedJournalsStats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const messages = 2000
		r := newLocalRig(t, acksOnly(), false)
		var claims, reads, readsBetweenClaims atomic.Int64 // reads after the last claim are not busy ones
		r.wrap = memjournal.New().Open("a", func(_ context.Context, c memjournal.Call, transact func()) error {
			if c == memjournal.CallClaim {
				claims.Add(1)
				readsBetweenClaims.Store(reads.Load())
			} else if c == memjournal.CallStats && claims.Load() > 0 {
				reads.Add(1)
			}
			time.Sleep(10 * time.Millisecond)
			transact()
			return nil
		})
		r.start(failsAsNamed, host.Workers(16), every(time.Minute))
		r.send(slices.Repeat([]string{"a!1"}, messages)...)
		runs := r.after(time.Minute + time.Second)
		r.expect("true 0", len(runs) == 2*messages, r.Health().Endpoints[0].Subscriptions[0].LocalRetries)
		if got, gaps := readsBetweenClaims.Load(), claims.Load()-1; got >= gaps {
			t.Errorf("read the stats %d times in %d gaps between claims, want fewer", got, gaps)
		}
	})
}

func TestFailingClaimsStayAStallWhileAnotherReplicaHasTheEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, db := newLocalRig(t, acksOnly(), false), memjournal.New()
		var repaired atomic.Bool
		r.wrap = db.Open("a", func(_ context.Context, c memjournal.Call, transact func()) error {
			if c == memjournal.CallClaim && !repaired.Load() {
				return errBroken
			}
			transact()
			return nil
		})
		r.start(failsAsNamed, every(time.Second))
		r.send("a!1")
		r.after(5 * time.Second)
		other, entry := db.Open("b", nil), db.Contents().LocalRetries[0]
		defer other.Kill()
		joinErr := other.Join(t.Context(), shared.Member{})
		claimed, err := other.ClaimLocal(t.Context(), localretry.Claim{
			Endpoint: entry.Endpoint, Subscription: entry.Subscription, Now: time.Now(), Messages: 1, Bytes: 1,
		})
		r.expect("1 <nil>", len(claimed), errors.Join(joinErr, err))
		r.after(70 * time.Second)
		r.expect("1", len(r.Health().Stalls))
		repaired.Store(true)
		r.after(20 * time.Second)
		r.expect("0", len(r.Health().Stalls))
	})
}

func TestKeyKeepsItsOrderWhileASharedJournalFails(t *testing.T) {
	for name, call := range map[string]memjournal.Call{"lookups": memjournal.CallLookup, "writes": memjournal.CallWriteLocal} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newLocalRig(t, acksOnly(), false)
				var failing atomic.Bool
				r.wrap = memjournal.New().Open("a", func(_ context.Context, c memjournal.Call, transact func()) error {
					if c == call && failing.Load() {
						return errBroken
					}
					transact()
					return nil
				})
				r.start(func(ctx context.Context, m *rawMessage) error {
					if string(m.Value) == "a1!1" && m.Attempt() == 1 {
						failing.Store(true)
					}
					return failsAsNamed(ctx, m)
				}, host.ByKey(), host.KeepOrder(), every(time.Minute))
				r.send("a1!1")
				r.expect("[a1!1#1@0s]", r.after(time.Second))

				r.send("a2") // the journal cannot tell whether its key is held
				r.expect("[]", r.after(10*time.Second))
				failing.Store(false)
				r.expect("[a1!1#2@1m0s a2#1@1m0s] 2", r.after(5*time.Minute), r.acked())
			})
		})
	}
}

// The source cannot confirm ownership, so the host cannot tell whether its prefetch has gone to
// another replica.
func TestKeyOrderReopensTheSubscriptionAfterTheJournalsLeaseHasLapsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := acksOnly()
		source.Unsettled, source.Order = core.UnsettledOnDisconnect, core.OrderTotal
		r := newLocalRig(t, source, false)
		var cutOff atomic.Bool
		r.wrap = memjournal.New().Open("a", func(_ context.Context, _ memjournal.Call, transact func()) error {
			if cutOff.Load() {
				return errBroken
			}
			transact()
			return nil
		})
		causes := make(chan error, 1)
		r.start(func(ctx context.Context, _ *rawMessage) error {
			if len(causes) == 0 {
				cutOff.Store(true)
				<-ctx.Done()
				causes <- context.Cause(ctx)
			}
			return ctx.Err()
		}, host.ByKey(), host.KeepOrder(), host.MaxAttempts(1))
		r.send("a1", "a2")
		r.expect("[a1#1@0s] 1", r.after(30*time.Second), len(causes)) // after a longer cut, it gives way instead

		cutOff.Store(false)
		r.expect("2 2 1", len(r.after(time.Minute)), r.acked(), len(r.log.lines("WARN", "L-STREAM")))
		r.expect("true", errors.Is(<-causes, host.ErrReassigned))
	})
}

func TestRetryRunsOnceIfItFinishesBeforeItsUnansweredWriteIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, acksOnly(), false)
		var replyLost atomic.Bool
		r.wrap = memjournal.New().Open("a", func(_ context.Context, c memjournal.Call, transact func()) error {
			transact()
			if c == memjournal.CallWriteLocal && !replyLost.Swap(true) {
				return errBroken
			}
			return nil
		})
		r.start(failsAsNamed, host.LocalRetries(), host.MaxAttempts(3), host.StoreDeadLetters())
		r.send("a1!1")
		r.expect("[a1!1#1@0s a1!1#2@0s] 1", r.after(time.Minute), r.acked())
	})
}

// The journal removes a1 but its reply is lost. The host reloads the held keys, which no longer
// include a1, and then repeats the removal.
func TestKeyStaysHeldWhenAnUnansweredRemovalIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLocalRig(t, acksOnly(), false)
		var repliesLost atomic.Bool
		r.wrap = memjournal.New().Open("a", func(_ context.Context, c memjournal.Call, transact func()) error {
			transact()
			if c == memjournal.CallWriteLocal && repliesLost.Load() {
				return errBroken
			}
			return nil
		}).Alone()
		r.start(failsAsNamed, host.ByKey(), host.KeepOrder(), every(time.Minute))
		r.send("a1!1", "a2!1")
		r.expect("[a1!1#1@0s]", r.after(59*time.Second))

		repliesLost.Store(true)
		r.send("b1!1") // a failed write that adds an entry makes the host reload the held keys
		r.after(10 * time.Second)
		repliesLost.Store(false)
		r.after(5 * time.Second)

		r.send("a3")
		r.expect("[]", r.after(time.Second))
	})
}

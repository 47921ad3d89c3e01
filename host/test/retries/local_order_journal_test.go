// SPDX-License-Identifier: Apache-2.0

package retries_test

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
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
)

// stallingJournal lets a test act while one call to the journal is in flight.
type stallingJournal struct {
	*journal.Journal
	stallWrite   atomic.Bool // if set, the next call of WriteLocal blocks
	stallKeyLoad atomic.Bool // if set, the next call of HeldKeys blocks
	stalled      atomic.Bool
	result       chan error // unblocks the stalled call: an error fails it, and nil lets it proceed
}

func newStallingJournal(r *rig.Local) *stallingJournal {
	j := &stallingJournal{Journal: r.Store.J, result: make(chan error, 1)}
	r.Wrap = j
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
		r := rig.NewLocal(t, rig.AcksOnly(), true)
		j := newStallingJournal(r)
		r.Start(rig.FailsAsNamed, host.ByKey(), host.KeepOrder(), rig.Every(time.Minute))
		j.stallWrite.Store(true)
		r.Send("a1!1")
		r.Expect("[a1!1#1@0s] true", r.After(time.Second), j.stalled.Load())

		r.Send("a2", "a3") // their writes queue up behind the one that is about to fail
		r.Expect("[] 0", r.After(time.Second), r.Acked())
		j.result <- rig.ErrBroken
		r.Expect("[a1!1#2@1m0s a2#1@1m0s a3#1@1m0s] 3", r.After(2*time.Minute), r.Acked())
	})
}

func TestKeyStaysHeldIfItFailsWhileHeldKeysAreReloaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, rig.AcksOnly(), true)
		j := newStallingJournal(r)
		r.Start(rig.FailsAsNamed, host.ByKey(), host.KeepOrder(), rig.Every(time.Minute))
		r.Send("b1!1")
		r.Expect("[b1!1#1@0s]", r.After(time.Second))

		// An operator cancels the retry, which makes the host reload the held keys.
		j.stallKeyLoad.Store(true)
		_, err := r.Store.Cancel(t.Context(), journal.Filter{})
		r.Store.Check(err)
		r.Expect("[] true", r.After(4*time.Second), j.stalled.Load())

		r.Send("a1!1") // the reload cannot see this retry, because it is not written yet
		j.result <- nil
		r.Expect("[a1!1#1@5s]", r.After(time.Second))
		r.Send("a2", "b2")
		r.Expect("[b2#1@6s a1!1#2@1m5s a2#1@1m5s]", r.After(2*time.Minute))
	})
}

func TestBusyRetriesSkipMostReadsOfASharedJournalsStats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const messages = 2000
		r := rig.NewLocal(t, rig.AcksOnly(), false)
		var claims, reads, readsBetweenClaims atomic.Int64 // readsBetweenClaims excludes the reads after the last claim
		r.Wrap = memjournal.New().Open("a", func(_ context.Context, c memjournal.Call, transact func()) error {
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
		r.Start(rig.FailsAsNamed, host.Workers(16), rig.Every(time.Minute))
		r.Send(slices.Repeat([]string{"a!1"}, messages)...)
		runs := r.After(time.Minute + time.Second)
		r.Expect("true 0", len(runs) == 2*messages, r.Health().Endpoints[0].Subscriptions[0].LocalRetries)
		if got, gaps := readsBetweenClaims.Load(), claims.Load()-1; got >= gaps {
			t.Errorf("read the stats %d times in %d gaps between claims, want fewer", got, gaps)
		}
	})
}

func TestFailingClaimsStayAStallWhileAnotherReplicaHasTheEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, db := rig.NewLocal(t, rig.AcksOnly(), false), memjournal.New()
		var claims rig.Blocker
		claims.Store(true)
		r.Wrap = db.Open("a", claims.Failing(memjournal.CallClaim, rig.ErrBroken))
		r.Start(rig.FailsAsNamed, rig.Every(time.Second))
		r.Send("a!1")
		r.After(5 * time.Second)
		other, entry := db.Open("b", nil), db.Contents().LocalRetries[0]
		defer other.Kill()
		joinErr := other.Join(t.Context(), shared.Member{})
		claimed, err := other.ClaimLocal(t.Context(), localretry.Claim{
			Endpoint: entry.Endpoint, Subscription: entry.Subscription, Now: time.Now(), Messages: 1, Bytes: 1,
		})
		r.Expect("1 <nil>", len(claimed), errors.Join(joinErr, err))
		r.After(70 * time.Second)
		r.Expect("1", len(r.Health().Stalls))
		claims.Heal()
		r.After(20 * time.Second)
		r.Expect("0", len(r.Health().Stalls))
	})
}

func TestKeyKeepsItsOrderWhileASharedJournalFails(t *testing.T) {
	for name, call := range map[string]memjournal.Call{"lookups": memjournal.CallLookup, "writes": memjournal.CallWriteLocal} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := rig.NewLocal(t, rig.AcksOnly(), false)
				var failing rig.Blocker
				r.Wrap = memjournal.New().Open("a", failing.Failing(call, rig.ErrBroken))
				r.Start(func(ctx context.Context, m *rig.RawMessage) error {
					if string(m.Value) == "a1!1" && m.Attempt() == 1 {
						failing.Store(true)
					}
					return rig.FailsAsNamed(ctx, m)
				}, host.ByKey(), host.KeepOrder(), rig.Every(time.Minute))
				r.Send("a1!1")
				r.Expect("[a1!1#1@0s]", r.After(time.Second))

				r.Send("a2") // the host cannot find out whether this key is held
				r.Expect("[]", r.After(10*time.Second))
				failing.Store(false)
				r.Expect("[a1!1#2@1m0s a2#1@1m0s] 2", r.After(2*time.Minute), r.Acked())
			})
		})
	}
}

// This source cannot confirm which partitions the replica owns, so after the outage the host cannot
// tell whether its prefetched messages have been reassigned.
func TestKeyOrderReopensTheSubscriptionAfterTheJournalsLeaseHasLapsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := rig.AcksOnly()
		source.Unsettled, source.Order = core.UnsettledOnDisconnect, core.OrderTotal
		r := rig.NewLocal(t, source, false)
		var cutOff rig.Blocker
		r.Wrap = memjournal.New().Open("a", cutOff.Failing(rig.AnyCall, rig.ErrBroken))
		causes := make(chan error, 1)
		r.Start(func(ctx context.Context, _ *rig.RawMessage) error {
			if len(causes) == 0 {
				cutOff.Store(true)
				<-ctx.Done()
				causes <- context.Cause(ctx)
			}
			return ctx.Err()
		}, host.ByKey(), host.KeepOrder(), host.MaxAttempts(1))
		r.Send("a1", "a2")
		r.Expect("[a1#1@0s] 1", r.After(30*time.Second), len(causes)) // after a longer outage, the replica would leave the group instead

		cutOff.Store(false)
		r.Expect("2 2 1", len(r.After(time.Minute)), r.Acked(), len(r.Log.Lines("WARN", "L-STREAM")))
		r.Expect("true", errors.Is(<-causes, host.ErrReassigned))
	})
}

func TestRetryRunsOnceIfItFinishesBeforeItsUnansweredWriteIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, rig.AcksOnly(), false)
		var replyLost atomic.Bool
		r.Wrap = memjournal.New().Open("a", func(_ context.Context, c memjournal.Call, transact func()) error {
			transact()
			if c == memjournal.CallWriteLocal && !replyLost.Swap(true) {
				return rig.ErrBroken
			}
			return nil
		})
		r.Start(rig.RetryOnceAfter(0))
		r.Send("a1!1")
		r.Expect("[a1!1#1@0s a1!1#2@0s] 1", r.After(time.Minute), r.Acked())
	})
}

// The journal removes a1 but its reply is lost. The host reloads the held keys, which no longer
// include a1, and then repeats the removal.
func TestKeyStaysHeldWhenAnUnansweredRemovalIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, rig.AcksOnly(), false)
		var repliesLost atomic.Bool
		r.Wrap = memjournal.New().Open("a", func(_ context.Context, c memjournal.Call, transact func()) error {
			transact()
			if c == memjournal.CallWriteLocal && repliesLost.Load() {
				return rig.ErrBroken
			}
			return nil
		}).Alone()
		r.Start(rig.FailsAsNamed, host.ByKey(), host.KeepOrder(), rig.Every(time.Minute))
		r.Send("a1!1", "a2!1")
		r.Expect("[a1!1#1@0s]", r.After(59*time.Second))

		repliesLost.Store(true)
		r.Send("b1!1") // a failed write that adds an entry makes the host reload the held keys
		r.After(10 * time.Second)
		repliesLost.Store(false)
		r.After(5 * time.Second)

		r.Send("a3")
		r.Expect("[]", r.After(time.Second))
	})
}

// lateClaimJournal returns a claim's entries only after the host has cancelled the call.
type lateClaimJournal struct{ *journal.Journal }

func (j lateClaimJournal) ClaimLocal(ctx context.Context, c localretry.Claim) ([]localretry.Entry, error) {
	entries, err := j.Journal.ClaimLocal(ctx, c)
	<-ctx.Done()
	return entries, err
}

func TestRetryClaimedDuringShutdownRunsOnTheNextHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.NewLocal(t, rig.AcksOnly(), true)
		rules := []host.Rule{host.ByKey(), host.KeepOrder(), rig.Every(time.Second)}
		r.Wrap = lateClaimJournal{r.Store.J}
		r.Start(rig.FailsAsNamed, rules...)
		r.Send("a1!1", "a2")
		r.Expect("[a1!1#1@0s]", r.After(2*time.Second))
		rig.StopAtOnce(t, r.Service)

		r.Wrap = nil
		r.Start(rig.FailsAsNamed, rules...)
		r.Expect("[a1!1#2@2s a2#1@2s]", r.After(time.Minute))
	})
}

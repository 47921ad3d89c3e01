// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"context"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

type letterBatch = []*host.Message[string]

// inboxBatchRig handles batches of one-letter messages, with one attempt each. A message's ID is its letter
// in lower case. The handler writes and publishes every letter, and then fails if the batch contains an X.
type inboxBatchRig struct {
	*rig.Local
	down      rig.Blocker // makes commits fail while it is on
	undone    atomic.Int32
	committed string // guarded by Mu
}

func startInboxBatches(t *testing.T, fail func(ctx context.Context, ms letterBatch, x int) []error) *inboxBatchRig {
	r := &inboxBatchRig{Local: rig.NewLocal(t, rig.AcksOnly(), false)}
	r.Wrap = memjournal.New().Open("a", r.down.Failing(memjournal.CallCommitInbox, rig.ErrBroken))
	sub := r.Declare()
	out := host.To[[]byte](r.Host, rig.Dest("in", "out"))
	id := host.InboxID(func(m core.Message) string {
		if string(m.Payload) == `"?"` {
			panic("no ID")
		}
		return strings.ToLower(string(m.Payload))
	})
	host.HandleBatch(sub, 8, time.Second, func(ctx context.Context, ms letterBatch) []error {
		var letters string
		for _, m := range ms {
			letters += m.Value
			m.OnNotAcked(func(error) { r.undone.Add(1) })
			if err := out.PublishWith(m, []byte(m.Value)); err != nil {
				t.Error(err)
			}
			m.Value = "changed"
		}
		r.record(ctx, letters)
		if x := strings.Index(letters, "X"); x >= 0 {
			return fail(ctx, ms, x)
		}
		return nil
	}, host.Inbox(id), host.Publishes(out), host.Timeout(time.Second),
		host.MaxAttempts(1), host.DeadLetterTo(rig.Dest("in", "dead")), host.OnUndecodable(host.AsDeadLetter))
	r.Launch(t)
	return r
}

func (r *inboxBatchRig) record(ctx context.Context, letters string) {
	memjournal.OnCommit(ctx, func() {
		r.Mu.Lock()
		defer r.Mu.Unlock()
		r.committed += letters
	})
	r.Mu.Lock()
	defer r.Mu.Unlock()
	r.Runs = append(r.Runs, letters)
}

// handle delivers one message for each letter, and returns the handler calls that follow.
func (r *inboxBatchRig) handle(letters string) []string {
	for _, letter := range letters {
		r.Broker.Deliver("orders", hosttest.JSON(string(letter)))
	}
	return r.After(time.Minute)
}

func (r *inboxBatchRig) expectEffects(committed, dead string) {
	r.T.Helper()
	sent := func(name string) (letters string) {
		for _, m := range r.Broker.Published(name) {
			letters += strings.Trim(m.Text(), `"`)
		}
		return letters
	}
	r.Mu.Lock()
	defer r.Mu.Unlock()
	r.Expect(committed+" "+committed+" "+dead, r.committed, sent("out"), sent("dead"))
}

func failOnlyX(_ context.Context, ms letterBatch, x int) []error {
	errs := make([]error, len(ms))
	errs[x] = rig.ErrBroken
	return errs
}

func TestInboxBatchLeavesOutDuplicates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startInboxBatches(t, failOnlyX)
		r.Expect("[ab] [c] []", r.handle("aAb"), r.handle("Bc"), r.handle("AC"))
		r.Expect("[X x]", r.handle("Xx")) // x has the same ID as X, but X failed, so x is not a duplicate
		r.Expect("9 4", r.Acked(), r.Counts().Duplicates)
		r.expectEffects("abcx", "X")
	})
}

func TestInboxBatchChargesOnlyTheMessageAtFault(t *testing.T) {
	// Each string lists the handler's batches, then the number of OnNotAcked calls.
	const known, searched = "[abXcd ab cd] 5", "[abXcd ab Xcd X cd] 9"
	for name, tt := range map[string]struct {
		fail      func(context.Context, letterBatch, int) []error
		want, log string
	}{
		"an error for one message": {failOnlyX, known, rig.ErrBroken.Error()},
		"no result in a reordered batch": {func(_ context.Context, ms letterBatch, x int) []error {
			return make([]error, len(slices.Delete(ms, x, x+1)))
		}, known, "L-LEN"},
		"an error for all": {func(_ context.Context, ms letterBatch, _ int) []error {
			return slices.Repeat([]error{rig.ErrBroken}, len(ms))
		}, searched, "failed as a whole"},
		"timeout": {func(ctx context.Context, ms letterBatch, x int) []error {
			<-ctx.Done()
			return append(make([]error, x), slices.Repeat([]error{ctx.Err()}, len(ms)-x)...)
		}, searched, "deadline exceeded"},
		"panic": {func(context.Context, letterBatch, int) []error { panic("no") }, searched, "panicked"},
		"Goexit": {func(context.Context, letterBatch, int) []error {
			runtime.Goexit()
			return nil
		}, searched, "Goexit"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := startInboxBatches(t, tt.fail)
				r.Expect(tt.want, r.handle("abXcd"), r.undone.Load())
				r.expectEffects("abcd", "X")
				r.Expect("true", strings.Contains(r.Log.String(), tt.log))
			})
		})
	}
}

func TestInboxBatchAppliesAnExplicitOutcomeForAllAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startInboxBatches(t, func(_ context.Context, ms letterBatch, _ int) []error {
			return slices.Repeat([]error{host.DeadLetter(rig.ErrBroken)}, len(ms))
		})
		r.Expect("[aXb]", r.handle("aXb"))
		r.expectEffects("", "aXb")
	})
}

func TestInboxBatchLeavesOutUnreadableMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startInboxBatches(t, nil)
		r.Broker.Deliver("orders", hosttest.Text("{"), hosttest.JSON("?"))
		r.Expect("[ab]", r.handle("ab"))
		r.expectEffects("ab", "{?")
	})
}

func TestInboxBatchWaitsOutAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startInboxBatches(t, nil)
		r.down.Store(true)
		r.handle("aab")
		r.Expect("0", r.Acked())
		r.down.Store(false)
		r.After(time.Minute)
		r.Expect("3 2 0", r.Acked(), len(r.Broker.Published("out")), len(r.Broker.Published("dead")))
	})
}

// SPDX-License-Identifier: Apache-2.0

package host_test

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
)

type letterBatch = []*host.Message[string]

// inboxBatchRig handles batches of single letters, with one attempt each. A letter's ID is its
// lower case. The handler writes and publishes every letter, and then fails if it has got an X.
type inboxBatchRig struct {
	*localRig
	down      atomic.Bool // commits fail
	undone    atomic.Int32
	committed string // guarded by mu
}

func startInboxBatches(t *testing.T, fail func(ctx context.Context, ms letterBatch, x int) []error) *inboxBatchRig {
	r := &inboxBatchRig{localRig: newLocalRig(t, acksOnly(), false)}
	r.wrap = memjournal.New().Open("a", func(_ context.Context, c memjournal.Call, transact func()) error {
		if c == memjournal.CallCommitInbox && r.down.Load() {
			return errBroken
		}
		transact()
		return nil
	})
	sub := r.declare()
	out := host.To[[]byte](r.Host, dest("in", "out"))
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
		host.MaxAttempts(1), host.DeadLetterTo(dest("in", "dead")), host.OnUndecodable(host.AsDeadLetter))
	r.run(t)
	return r
}

func (r *inboxBatchRig) record(ctx context.Context, letters string) {
	memjournal.OnCommit(ctx, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.committed += letters
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	r.runs = append(r.runs, letters)
}

// handle delivers letters and returns the handler's calls.
func (r *inboxBatchRig) handle(letters string) []string {
	for _, letter := range letters {
		r.broker.Deliver("orders", hosttest.JSON(string(letter)))
	}
	return r.after(time.Minute)
}

func (r *inboxBatchRig) expectEffects(committed, dead string) {
	r.t.Helper()
	sent := func(name string) (letters string) {
		for _, m := range r.broker.Published(name) {
			letters += strings.Trim(m.Text(), `"`)
		}
		return letters
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expect(committed+" "+committed+" "+dead, r.committed, sent("out"), sent("dead"))
}

func failOnlyX(_ context.Context, ms letterBatch, x int) []error {
	errs := make([]error, len(ms))
	errs[x] = errBroken
	return errs
}

func TestInboxBatchLeavesOutDuplicates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startInboxBatches(t, failOnlyX)
		r.expect("[ab] [c] []", r.handle("aAb"), r.handle("Bc"), r.handle("AC"))
		r.expect("[X x]", r.handle("Xx")) // the twin of a failed message is not a duplicate
		r.expect("9 4", r.acked(), r.health().Duplicates)
		r.expectEffects("abcx", "X")
	})
}

func TestInboxBatchChargesOnlyTheMessageAtFault(t *testing.T) {
	const known, searched = "[abXcd ab cd] 5", "[abXcd ab Xcd X cd] 9" // the calls, and those of OnNotAcked
	for name, tt := range map[string]struct {
		fail      func(context.Context, letterBatch, int) []error
		want, log string
	}{
		"its own error": {failOnlyX, known, errBroken.Error()},
		"no result in a reordered batch": {func(_ context.Context, ms letterBatch, x int) []error {
			return make([]error, len(slices.Delete(ms, x, x+1)))
		}, known, "L-LEN"},
		"an error for all": {func(_ context.Context, ms letterBatch, _ int) []error {
			return slices.Repeat([]error{errBroken}, len(ms))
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
				r.expect(tt.want, r.handle("abXcd"), r.undone.Load())
				r.expectEffects("abcd", "X")
				r.expect("true", strings.Contains(r.log.text(), tt.log))
			})
		})
	}
}

func TestInboxBatchAppliesAnExplicitOutcomeForAllAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startInboxBatches(t, func(_ context.Context, ms letterBatch, _ int) []error {
			return slices.Repeat([]error{host.DeadLetter(errBroken)}, len(ms))
		})
		r.expect("[aXb]", r.handle("aXb"))
		r.expectEffects("", "aXb")
	})
}

func TestInboxBatchLeavesOutUnreadableMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startInboxBatches(t, nil)
		r.broker.Deliver("orders", hosttest.Text("{"), hosttest.JSON("?"))
		r.expect("[ab]", r.handle("ab"))
		r.expectEffects("ab", "{?")
	})
}

func TestInboxBatchWaitsOutAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startInboxBatches(t, nil)
		r.down.Store(true)
		r.handle("aab")
		r.expect("0", r.acked())
		r.down.Store(false)
		r.after(time.Minute)
		r.expect("3 2 0", r.acked(), len(r.broker.Published("out")), len(r.broker.Published("dead")))
	})
}

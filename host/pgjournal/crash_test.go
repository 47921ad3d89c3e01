// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func TestMarkCountsAsACrashOnlyOnceItsReplicaIsTakenOver(t *testing.T) {
	t.Parallel()
	pool, ctx := newPool(t), t.Context()
	a, b := open(t, pool, "shop"), open(t, pool, "shop")
	want := func(j *Journal, key string, within time.Duration, count int, certain bool) {
		t.Helper()
		gotCount, gotCertain, err := j.Shared().CrashCount(ctx, key, within)
		if gotCount != count || gotCertain != certain || err != nil {
			t.Errorf("got %d, %v, %v for %q within %v, want %d, %v", gotCount, gotCertain, err, key, within, count, certain)
		}
	}
	succeed(t, a.SetCrashMark(ctx, "m", 2))
	want(a, "m", 0, 0, true)
	want(b, "other", 0, 0, true)
	want(b, "m", time.Hour, 0, true)

	a.replica.heartbeatLock <- struct{}{}
	want(b, "m", 0, 0, false)
	<-a.replica.heartbeatLock

	expire(t, a)
	succeed(t, b.SetCrashMark(ctx, "m", 3)) // this call also registers replica b, which then takes over from replica a
	waittest.Until(t, "a is taken over", func() bool {
		_, certain, _ := b.Shared().CrashCount(ctx, "m", 0)
		return certain
	})
	want(b, "m", 0, 2, true)
	succeed(t, b.SetCrashMark(ctx, "m", 0))
	want(b, "m", 0, 0, true)
}

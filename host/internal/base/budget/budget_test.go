// SPDX-License-Identifier: Apache-2.0

package budget

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestBudgetIsDividedByUse(t *testing.T) {
	const unit, most, full = usualFloor, 16, -1
	for name, c := range map[string]struct {
		bytes      int64
		held, want []int64
	}{
		"ample budget lowers nothing":       {100, []int64{0, 1, full}, []int64{most, most, most}},
		"idle shares get equal parts":       {12, []int64{0, 0, 0}, []int64{4, 4, 4}},
		"busy shares get equal parts":       {12, []int64{full, 0, full}, []int64{6, 1, 6}},
		"light use leaves the rest":         {12, []int64{1, full, 1}, []int64{2, 8, 2}},
		"idle shares get what is left over": {24, []int64{0, full, 0}, []int64{4, most, 4}},
		"floors exceed the budget":          {1, []int64{full, full, full}, []int64{1, 1, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			b := New(c.bytes*unit, c.bytes*unit)
			var shares []*Share
			for _, held := range c.held {
				s := b.Add(most*unit, nil)
				s.Use(held*unit, held == full)
				shares = append(shares, s)
			}
			b.update()
			var got []int64
			for _, s := range shares {
				got = append(got, s.Limit(0)/unit)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("got limits %v, want %v", got, c.want)
			}
		})
	}
}

func TestBytesOfIdleAndRemovedSharesGoToTheOthers(t *testing.T) {
	const bytes = 1 << 20
	b := New(bytes, bytes)
	busy, idle, removed := b.Add(bytes, nil), b.Add(bytes, nil), b.Add(bytes, nil)
	idle.Use(bytes, true)
	b.Remove(removed)
	for range 10 {
		busy.Use(bytes, true)
		removed.Use(bytes, true)
		b.update()
	}
	if got := busy.Limit(0); got < bytes-usualFloor {
		t.Errorf("got a limit of %d, want about %d", got, bytes)
	}
}

func TestBurstDoesNotWaitForAWholeInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const bytes = 1 << 20
		b := New(bytes, bytes)
		s, _ := b.Add(bytes, nil), b.Add(bytes, nil)
		go b.Run(t.Context())
		s.Use(bytes/2, true)
		time.Sleep(Interval / 2)
		if got := s.Limit(0); got != bytes {
			t.Errorf("got a limit of %d, want %d", got, bytes)
		}
	})
}

func TestWaitingBytesDoNotRaiseTheMaximum(t *testing.T) {
	if got := New(1, 1).Add(100, nil).Limit(1000); got != 100 {
		t.Errorf("got a limit of %d, want 100", got)
	}
}

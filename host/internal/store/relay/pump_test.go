// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host/internal/base/budget"
)

func TestMemoryBudgetLimitsTheLanesOfARead(t *testing.T) {
	const tight = 4 * largeLane
	for name, c := range map[string]struct {
		budget, held int64
		age          time.Duration
		failing      bool
		want         int
	}{
		"no budget":    {held: 2 * maxBytes, want: maxLanes - 1},
		"partly used":  {budget: tight, held: largeLane, want: 3},
		"used up":      {budget: tight, held: tight, want: 0},
		"slow lane":    {budget: tight, held: tight, age: overdueAfter, want: 1},
		"failing lane": {budget: tight, held: tight, failing: true, want: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newPump(&Relay{Options: Options{Memory: budget.New(c.budget, c.budget)}}, Endpoint{})
			p.busy[1] = load{c.held, time.Now().Add(-c.age)}
			if c.failing {
				p.resting.lanes[1] = new(rest)
			}
			if got := p.room(); got != c.want {
				t.Errorf("%s: got room for %d lanes, want %d", name, got, c.want)
			}
		})
	}
}

// SPDX-License-Identifier: Apache-2.0

package journaltest

import (
	"time"

	"github.com/longshore-go/longshore/host"
)

var plainChecks = []check{
	{"Journal/DueReturnsEachRowOfEarlierRunsOnce", 0, dueReturnsEarlierRows},
	{"Journal/AnyBytesRoundTrip", 0, rowsRoundTrip},
	{"Journal/ParkKeepsTheMessage", batches, parkKeepsTheMessage},
}

func dueReturnsEarlierRows(s *suite) {
	c := entry("a", 0).Copy
	var ids []string
	for range 4 {
		ids = append(ids, must(s.plain.Store(s.ctx, c, time.Hour)))
	}
	ok(s.plain.Forget(s.ctx, ids[1]))
	ok(s.plain.Forget(s.ctx, ids[1]))
	ok(s.plain.Park(s.ctx, c, ids[2], "refused"))
	ok(s.plain.Park(s.ctx, c, "", "refused"))
	equal(s, "Due in the run that stored the rows", must(s.plain.Due(s.ctx, 9)), nil)
	s.reopen()
	must(s.plain.Store(s.ctx, c, 0))
	for _, id := range []string{ids[0], ids[3]} {
		rows := each(must(s.plain.Due(s.ctx, 1)), func(r host.Row) host.Row { r.Delay = r.Delay.Round(time.Hour); return r })
		equal(s, "Due of one row after a restart", rows, []host.Row{{ID: id, Copy: c, Delay: time.Hour}})
	}
	equal(s, "Due after it has returned every unparked row", must(s.plain.Due(s.ctx, 9)), nil)
}

func rowsRoundTrip(s *suite) {
	want := each(awkwardStrings(), awkwardCopy)
	for _, c := range want {
		must(s.plain.Store(s.ctx, c, 0))
		ok(s.plain.Park(s.ctx, c, "", c.Message.Name))
	}
	s.reopen()
	equal(s, "Due after a restart", each(must(s.plain.Due(s.ctx, plenty)), func(r host.Row) host.Copy { return r.Copy }), want)
}

func parkKeepsTheMessage(s *suite) {
	c := entry("a", 0).Copy
	ok(s.plain.Park(s.ctx, c, must(s.plain.Store(s.ctx, c, time.Hour)), "refused"))
	ok(s.plain.Park(s.ctx, c, "", "refused"))
	counts := each(s.stats(), func(st host.JournalStats) [2]int { return [2]int{st.Waiting, st.Parked} })
	equal(s, "waiting and parked entries after Park of a stored and a new message", counts, [][2]int{{0, 2}})
}

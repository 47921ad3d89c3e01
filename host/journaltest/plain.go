// SPDX-License-Identifier: Apache-2.0

package journaltest

import (
	"time"

	"github.com/longshore-go/longshore/host"
)

var plainChecks = []check{
	{"Journal/DueReturnsEachRowOfEarlierRunsOnce", 0, checkDueReturnsEarlierRows},
	{"Journal/AnyBytesRoundTrip", 0, checkRowsRoundTrip},
	{"Journal/ParkKeepsTheMessage", needsBatch, checkParkKeepsMessage},
}

func checkDueReturnsEarlierRows(s *suite) {
	c := copyEntry("a", 0).Copy
	var ids []string
	for range 4 {
		ids = append(ids, must(s.plain.Store(s.ctx, c, time.Hour)))
	}
	mustSucceed(s.plain.Forget(s.ctx, ids[1]))
	mustSucceed(s.plain.Forget(s.ctx, ids[1]))
	mustSucceed(s.plain.Park(s.ctx, c, ids[2], "refused"))
	mustSucceed(s.plain.Park(s.ctx, c, "", "refused"))
	equal(s, "Due in the run that stored the rows", must(s.plain.Due(s.ctx, 9)), nil)
	s.reopen()
	must(s.plain.Store(s.ctx, c, 0))
	for _, id := range []string{ids[0], ids[3]} {
		rows := mapSlice(must(s.plain.Due(s.ctx, 1)), func(r host.Row) host.Row { r.Delay = r.Delay.Round(time.Hour); return r })
		equal(s, "Due of one row after a restart", rows, []host.Row{{ID: id, Copy: c, Delay: time.Hour}})
	}
	equal(s, "Due after it has returned every unparked row", must(s.plain.Due(s.ctx, 9)), nil)
}

func checkRowsRoundTrip(s *suite) {
	want := mapSlice(edgeCaseStrings(), edgeCaseCopy)
	for _, c := range want {
		must(s.plain.Store(s.ctx, c, 0))
		mustSucceed(s.plain.Park(s.ctx, c, "", c.Message.Name))
	}
	s.reopen()
	equal(s, "Due after a restart", mapSlice(must(s.plain.Due(s.ctx, hugeLimit)), func(r host.Row) host.Copy { return r.Copy }), want)
}

func checkParkKeepsMessage(s *suite) {
	c := copyEntry("a", 0).Copy
	mustSucceed(s.plain.Park(s.ctx, c, must(s.plain.Store(s.ctx, c, time.Hour)), "refused"))
	mustSucceed(s.plain.Park(s.ctx, c, "", "refused"))
	counts := mapSlice(s.stats(), func(st host.JournalStats) [2]int { return [2]int{st.Waiting, st.Parked} })
	equal(s, "waiting and parked entries after Park of a stored and a new message", counts, [][2]int{{0, 2}})
}

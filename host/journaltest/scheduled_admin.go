// SPDX-License-Identifier: Apache-2.0

package journaltest

import (
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/store/schedule"
	"github.com/longshore-go/longshore/host/journal"
)

var scheduleAdminChecks = []check{
	{"Scheduled/AreListedOnlyIfAskedFor", needsSchedule | needsInspector, checkScheduledFilters},
	{"Scheduled/AreChangedOnlyIfAskedFor", needsSchedule | needsInspector, checkScheduledChanges},
	{"Scheduled/AreFoundByAnyName", needsSchedule | needsInspector, checkInspectEdgeCaseNames},
	{"Scheduled/AreFoundByMessageID", needsSchedule | needsInspector, checkFindScheduledByMessageID},
	{"Scheduled/PageEndsAtItsByteLimit", needsSchedule | needsInspector, checkScheduledPageByteLimit},
	{"Scheduled/ChangesSpanPages", needsSchedule | needsInspector, checkNamedChangesSpanPages},
	{"Scheduled/MoveWithTheirEndpoint", needsSchedule | needsRenamer, checkRenameScheduled},
}

// farAhead is an argument for timeAt that gives a time so far in the future that it never becomes due.
const farAhead = int(60 * year / time.Second)

var allScheduled = journal.Filter{State: journal.StateScheduled}

// addEachKind stores three retries and five scheduled messages. It returns the IDs of the copies:
// "claimed", "unnamed", "retry" and "failed".
func (s *suite) addEachKind() (ids []string) {
	failed := unnamed("a", "failed", farAhead)
	failed.Failures = 1
	s.changeNamed(named("a", "z", farAhead), named("c", "y", farAhead), named("a", "x", farAhead))
	for _, e := range []host.JournalEntry{unnamed("a", "claimed", 0), unnamed("a", "unnamed", farAhead), copyEntry("retry", farAhead), failed} {
		ids = append(ids, s.add(e)...)
	}
	s.addLocal(localEntry("local", "k", farAhead))
	s.claimAll("a")
	return ids
}

func checkScheduledFilters(s *suite) {
	ids := append(s.addEachKind(), "name:z", "name:y", "name:unknown", "name:", "x")
	for _, c := range []struct {
		filter journal.Filter
		want   string
	}{
		{journal.Filter{}, "retry:waiting failed:parked local:waiting"},
		{journal.Filter{Endpoint: "a", State: journal.StateWaiting}, "retry:waiting local:waiting"},
		{journal.Filter{State: journal.StatePublishing}, ""},
		{allScheduled, "claimed:publishing unnamed:scheduled x:scheduled y:scheduled z:scheduled"},
		{journal.Filter{State: journal.StateScheduled, Endpoint: "c"}, "y:scheduled"},
		{journal.Filter{State: journal.StateScheduled, Subscription: "s"}, ""},
		{journal.Filter{State: journal.StateScheduled, OrderKey: "k"}, ""},
		{journal.Filter{IDs: ids}, "claimed:publishing unnamed:scheduled retry:waiting failed:parked y:scheduled z:scheduled"},
		{journal.Filter{IDs: ids, State: journal.StateScheduled, Endpoint: "a"}, "claimed:publishing unnamed:scheduled z:scheduled"},
		{journal.Filter{IDs: ids, State: journal.StateWaiting}, "retry:waiting"},
		{journal.Filter{IDs: ids[1:2]}, "unnamed:scheduled"},
	} {
		equal(s, "List matching "+formatValue(c.filter), s.list(c.filter), names(c.want))
	}
	page := mapSlice(must(s.admin.List(s.ctx, allScheduled, ids[0], 3)), func(e journal.Entry) string { return e.ID })
	equal(s, "a page with both kinds", page, []string{ids[1], "name:x", "name:y"})
	equal(s, "the Inspector's Stats", must(s.admin.Stats(s.ctx))[1:], []host.JournalStats{{Endpoint: "c", Scheduled: 1, NextDue: timeAt(farAhead)}})
}

func checkScheduledChanges(s *suite) {
	s.addEachKind()
	soon := time.Now().Add(time.Hour)
	equal(s, "RunNow of all retries", must(s.admin.RunNow(s.ctx, journal.Filter{})), journal.Result{Changed: 3})
	equal(s, "Cancel of all retries", must(s.admin.Cancel(s.ctx, journal.Filter{})), journal.Result{Changed: 3})
	equal(s, "Claim of copies", s.claim(soon, 9), nil)
	equal(s, "Claim of named messages", s.claimNamed("a", soon, 9), nil)

	s.add(copyEntry("retry", farAhead))
	s.addLocal(localEntry("local", "", farAhead))
	equal(s, "Cancel of one name", must(s.admin.Cancel(s.ctx, journal.Filter{IDs: []string{"name:z"}})), journal.Result{Changed: 1})
	equal(s, "RunNow for endpoint a", must(s.admin.RunNow(s.ctx, journal.Filter{State: journal.StateScheduled, Endpoint: "a"})), journal.Result{Changed: 2, Publishing: 1})
	equal(s, "Claim of copies after RunNow", s.claim(soon, 9), names("unnamed"))
	equal(s, "Claim of named messages after RunNow", claimedNames(s.claimNamed("a", soon, 9)), names("x"))
	equal(s, "Claim for another endpoint", s.claimNamed("c", soon, 9), nil)

	s.add(unnamed("a", "another", farAhead))
	equal(s, "Cancel of all scheduled messages", must(s.admin.Cancel(s.ctx, allScheduled)), journal.Result{Changed: 2, Publishing: 3})
	equal(s, "List of the retries", s.list(journal.Filter{}), names("retry:waiting local:waiting"))
	equal(s, "Count", must(s.named.Count(s.ctx)), nil)
}

func checkInspectEdgeCaseNames(s *suite) {
	all := sorted(edgeCaseNames())
	s.changeNamed(mapSlice(all, func(name string) schedule.Change { return scheduleCopy(name, edgeCaseCopy(name), 7) })...)
	equal(s, "List", s.list(allScheduled), mapSlice(all, func(name string) string { return name + ":scheduled" }))
	for _, name := range all {
		want := journal.Entry{State: journal.StateScheduled, Name: name}
		want.ID, want.Copy, want.Due = "name:"+name, edgeCaseCopy(name), timeAt(7)
		want.Copy.Endpoint, want.Copy.Subscription = "", ""
		equal(s, "Get", must(s.admin.Get(s.ctx, want.ID)), want)
		equal(s, "Cancel of "+formatValue(want.ID), must(s.admin.Cancel(s.ctx, journal.Filter{IDs: []string{want.ID}})), journal.Result{Changed: 1})
		s.expectError("Get after Cancel", errorOf(s.admin.Get(s.ctx, want.ID)), journal.ErrNotFound)
	}
}

func checkFindScheduledByMessageID(s *suite) {
	first, last := unnamed("a", "first", 0), named("a", "last", 0)
	first.Copy.Message.Payload, last.Message.Copy.Message.Payload = []byte("wanted"), []byte("wanted")
	s.add(first, unnamed("a", "other", 0))
	s.changeNamed(last, named("a", "another", 0))
	found := journal.Filter{MessageID: first.Copy.Message.ID()}
	equal(s, "List", s.list(found), names("first:scheduled last:scheduled"))
	equal(s, "Cancel of an unknown message ID", must(s.admin.Cancel(s.ctx, journal.Filter{State: journal.StateScheduled, MessageID: "missing"})), journal.Result{})
	equal(s, "Cancel", must(s.admin.Cancel(s.ctx, found)), journal.Result{Changed: 2})
	equal(s, "List after Cancel", s.list(allScheduled), names("other:scheduled another:scheduled"))
}

func checkScheduledPageByteLimit(s *suite) {
	large, largeNamed := unnamed("a", "large", 0), named("a", "x", 0)
	large.Copy.Message.Payload = make([]byte, 16<<20)
	largeNamed.Message.Copy.Message.Payload = large.Copy.Message.Payload
	ids := slices.Concat(s.add(large), s.add(unnamed("a", "small", 0)))
	s.changeNamed(largeNamed, named("a", "y", 0))
	for after, want := range map[string][]string{"": ids[:1], ids[1]: {"name:x"}} {
		page := must(s.admin.List(s.ctx, allScheduled, after, 9))
		equal(s, "a page that begins with a message of 16 MiB", mapSlice(page, func(e journal.Entry) string { return e.ID }), want)
	}
}

func checkNamedChangesSpanPages(s *suite) {
	changes := []schedule.Change{named("b", "5-other", farAhead)}
	for i := range moreThanAPage {
		changes = append(changes, named("a", fmt.Sprint(i), farAhead))
	}
	s.changeNamed(changes...)
	f := journal.Filter{State: journal.StateScheduled, Endpoint: "a"}
	equal(s, "RunNow", must(s.admin.RunNow(s.ctx, f)), journal.Result{Changed: moreThanAPage})
	equal(s, "Cancel", must(s.admin.Cancel(s.ctx, f)), journal.Result{Changed: moreThanAPage})
	equal(s, "Count", must(s.named.Count(s.ctx)), map[string]int{"b": 1})
}

func checkRenameScheduled(s *suite) {
	move := func(from, to core.Destination) journal.Moved { return must(s.renamer.Move(s.ctx, from, to)) }
	s.add(unnamed("a", "own", 5), unnamed("b", "moved", 4), otherEndpointEntry("retry", 3))
	s.changeNamed(named("a", "x", 2), named("b", "y", 1), named("c", "z", 0))
	a, b, c, d := core.Destination{Endpoint: "a"}, core.Destination{Endpoint: "b"}, core.Destination{Endpoint: "c"}, core.Destination{Endpoint: "d"}

	equal(s, "Move of a subscription", move(core.Destination{Endpoint: "b", Name: "s"}, newName), journal.Moved{})
	equal(s, "Move of an endpoint", move(b, a), journal.Moved{Retries: 1, Scheduled: 2})
	equal(s, "Move of an endpoint with only named messages", move(c, d), journal.Moved{Scheduled: 1})
	s.add(otherEndpointEntry("later", 9))
	equal(s, "Stats", s.stats(), []host.JournalStats{{Endpoint: "a", Waiting: 1, Scheduled: 2, NextDue: timeAt(3)}, {Endpoint: "b", Waiting: 1, NextDue: timeAt(9)}})
	equal(s, "the Inspector's Stats", must(s.admin.Stats(s.ctx)), []host.JournalStats{
		{Endpoint: "a", Waiting: 1, Scheduled: 4, NextDue: timeAt(1)}, {Endpoint: "b", Waiting: 1, NextDue: timeAt(9)}, {Endpoint: "d", Scheduled: 1, NextDue: timeAt(0)},
	})
	equal(s, "cancel of a moved message", s.changeNamed(cancelName("z")), []bool{true})
	equal(s, "Claim", claimedNames(s.claimNamed("a", timeAt(9), 9)), names("y x"))
	equal(s, "Count at the end", must(s.named.Count(s.ctx)), nil)
}

// SPDX-License-Identifier: Apache-2.0

package journaltest

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
)

var letterChecks = []check{
	{"DeadLetters/EachKeyIsStoredOnce", 0, checkLetterDeduplication},
	{"DeadLetters/OnlyOlderOnesExpire", 0, checkLettersExpire},
	{"DeadLetters/AnyBytesRoundTrip", needsInspector, checkLettersRoundTrip},
	{"DeadLetters/AreFilteredGroupedAndPaged", needsInspector, checkLetterFilters},
	{"DeadLetters/TextMatchesOnlyWhatUsersSee", needsInspector, checkLetterText},
	{"DeadLetters/GroupsAreBounded", needsInspector, checkGroupLimit},
	{"DeadLetters/GroupCoversLettersStoredOutOfOrder", needsInspector, checkGroupLastTime},
	{"DeadLetters/ChangesSpanPagesAndSubscriptions", needsInspector, checkLetterChangesSpanPages},
}

var allLetters journal.DeadLetterFilter

func (s *suite) addLetters(all ...dlq.Letter) {
	s.Helper()
	s.write(host.JournalBatch{DeadLetters: all})
}

// addLettersFromSpecs stores a dead letter for each spec, which has the form
// "SUBSCRIPTION ERROR". The letters get the message IDs m0, m1 and so on, and times one
// second apart.
func (s *suite) addLettersFromSpecs(specs ...string) {
	s.Helper()
	all := make([]dlq.Letter, len(specs))
	for i, spec := range specs {
		subscription, text, _ := strings.Cut(spec, " ")
		all[i] = dlq.Letter{Endpoint: "a", Subscription: subscription, Error: text, MessageID: fmt.Sprint("m", i), Time: timeAt(i), Message: message("m")}
	}
	s.addLetters(all...)
}

func (s *suite) deadLetters(f journal.DeadLetterFilter) []journal.DeadLetter {
	return must(s.admin.DeadLetters(s.ctx, f, journal.Page{Limit: math.MaxInt}))
}

func letterID(l journal.DeadLetter) string  { return l.ID }
func messageID(l journal.DeadLetter) string { return l.MessageID }

// groupSummaries returns "COUNT PATTERN" for each group.
func (s *suite) groupSummaries() []string {
	return mapSlice(must(s.admin.DeadLetterGroups(s.ctx, allLetters)), func(g journal.DeadLetterGroup) string { return fmt.Sprint(g.Count, " ", g.Pattern) })
}

// expire calls ExpireDeadLetters until it returns 0, and returns the total.
func (s *suite) expire(t time.Time) (total int) {
	s.Helper()
	for {
		n := must(s.journal.ExpireDeadLetters(s.ctx, t))
		total += n
		if n == 0 {
			return total
		}
		equal(s, "ExpireDeadLetters counts more letters than were stored", total > 2*moreThanAPage, false)
	}
}

func checkLetterDeduplication(s *suite) {
	keyed := mapSlice(edgeCaseStrings(), func(key string) dlq.Letter { return dlq.Letter{Key: key, Time: timeAt(0)} })
	s.addLetters(slices.Concat(keyed, keyed, []dlq.Letter{{Time: timeAt(0)}, {Time: timeAt(0)}})...)
	s.reopen()
	s.addLetters(keyed...)
	equal(s, "letters stored for distinct, repeated keys, plus two without a key", s.expire(timeAt(1)), len(keyed)+2)
}

func checkLettersExpire(s *suite) {
	s.addLettersFromSpecs(slices.Repeat([]string{"s late"}, moreThanAPage+2)...)
	equal(s, "letters that expire at the time of the first", s.expire(timeAt(0)), 0)
	equal(s, "letters that expire at the time of the last but one", s.expire(timeAt(moreThanAPage)), moreThanAPage)
	equal(s, "letters that remained", s.expire(time.Now()), 2)
}

func checkLettersRoundTrip(s *suite) {
	var want []dlq.Letter
	for _, text := range edgeCaseStrings() {
		want = append(want, dlq.Letter{
			MessageID: text, Endpoint: text, Subscription: text, Message: edgeCaseMessage(text), Time: timeAt(0), Error: text, Key: text, Carry: []byte(text),
			Details: dlq.Details{
				ErrorType: text, Stack: text, Attempts: math.MaxUint64, Replays: 1, Unreadable: true,
				History: []dlq.Attempt{{Number: 2, Time: timeAt(0), Error: text, Replay: "7"}},
			},
		})
	}
	for i, payload := range edgePayloads() {
		name := fmt.Sprint("p", i)
		want = append(want, dlq.Letter{MessageID: name, Endpoint: name, Subscription: name, Time: timeAt(0), Message: core.Message{Payload: payload}})
	}
	s.addLetters(append(slices.Clip(want), dlq.Letter{Key: want[0].Key, Error: "a redelivery"})...)
	s.reopen()
	equal(s, "number of groups", len(s.groupSummaries()), len(want))
	for _, l := range want {
		for _, f := range []journal.DeadLetterFilter{{Endpoint: l.Endpoint}, {Subscription: l.Subscription}, {MessageID: l.MessageID, Error: l.Error, Text: l.Error}} {
			equal(s, "DeadLetters matching "+formatValue(f), mapSlice(s.deadLetters(f), messageID), []string{l.MessageID})
		}
		f := journal.DeadLetterFilter{MessageID: l.MessageID}
		l.ID = s.deadLetters(f)[0].ID
		equal(s, "DeadLetter", withValidUTF8(must(s.admin.DeadLetter(s.ctx, l.ID)).Letter), withValidUTF8(l))
		r := s.startReplay(f)
		equal(s, "endpoint and subscription of a replay", []string{r.Endpoint, r.Subscription}, []string{l.Endpoint, l.Subscription})
		equal(s, "ReadReplay", mapSlice(must(s.journal.ReadReplay(s.ctx, r.ID, "", 9, hugeLimit)), withValidUTF8), []dlq.Letter{withValidUTF8(l)})
		reason := l.Error + "!"
		l.Error = reason
		mustSucceed(s.journal.RecordReplay(s.ctx, r.ID, dlq.Progress{Failed: []dlq.Letter{l}}))
		equal(s, "DeadLetter after a failed replay", withValidUTF8(must(s.admin.DeadLetter(s.ctx, l.ID)).Letter), withValidUTF8(l))
		r = s.startReplay(f)
		mustSucceed(s.journal.RecordReplay(s.ctx, r.ID, dlq.Progress{Stop: reason}))
		equal(s, "Reason of a stopped replay", must(s.admin.Replay(s.ctx, r.ID)).Reason, reason)
	}
}

// withValidUTF8 replaces the invalid UTF-8 in a letter's Details. A store that keeps
// them as JSON makes the same change.
func withValidUTF8(l dlq.Letter) dlq.Letter {
	valid := func(s string) string { return string([]rune(s)) }
	l.ErrorType, l.Stack = valid(l.ErrorType), valid(l.Stack)
	l.History = mapSlice(l.History, func(a dlq.Attempt) dlq.Attempt { a.Error = valid(a.Error); return a })
	return l
}

func checkLetterFilters(s *suite) {
	s.addLettersFromSpecs("x late 1", "x 100% full", "y late 3", "x late 4")
	all := s.deadLetters(allLetters)
	equal(s, "DeadLetters", mapSlice(all, messageID), names("m0 m1 m2 m3"))
	ids := mapSlice(all, letterID)
	for _, c := range []struct {
		filter journal.DeadLetterFilter
		want   string
	}{
		{journal.DeadLetterFilter{Endpoint: "a"}, "m0 m1 m2 m3"},
		{journal.DeadLetterFilter{Endpoint: "b"}, ""},
		{journal.DeadLetterFilter{Subscription: "x"}, "m0 m1 m3"},
		{journal.DeadLetterFilter{Group: all[0].Group}, "m0 m3"},
		{journal.DeadLetterFilter{Group: "' OR 1"}, ""},
		{journal.DeadLetterFilter{Error: "%"}, "m1"},
		{journal.DeadLetterFilter{Error: "LATE"}, ""},
		{journal.DeadLetterFilter{MessageID: "m2"}, "m2"},
		{journal.DeadLetterFilter{Since: timeAt(1), Until: timeAt(3)}, "m1 m2"},
		{journal.DeadLetterFilter{IDs: ids[2:], Subscription: "x"}, "m3"},
		{journal.DeadLetterFilter{IDs: unknownIDs(ids[0])}, ""},
	} {
		equal(s, "DeadLetters matching "+formatValue(c.filter), mapSlice(s.deadLetters(c.filter), messageID), names(c.want))
		n := 0
		for _, g := range must(s.admin.DeadLetterGroups(s.ctx, c.filter)) {
			n += g.Count
		}
		equal(s, "letters in the DeadLetterGroups matching "+formatValue(c.filter), n, len(names(c.want)))
	}
	for want, p := range map[string]journal.Page{
		"m1 m2": {After: ids[0], Limit: 2}, "m2 m1": {After: ids[3], Limit: 2, NewestFirst: true}, "m3": {Limit: 1, NewestFirst: true},
	} {
		equal(s, "DeadLetters on page "+formatValue(p), mapSlice(must(s.admin.DeadLetters(s.ctx, allLetters, p)), messageID), names(want))
	}
	groups := must(s.admin.DeadLetterGroups(s.ctx, allLetters))
	equal(s, "number of groups", len(groups), 3)
	equal(s, "the largest group", groups[0], journal.DeadLetterGroup{
		ID: all[0].Group, Endpoint: "a", Subscription: "x", Pattern: "late *", Example: "late 4", Count: 2, First: timeAt(0), Last: timeAt(3),
	})
}

func checkLetterText(s *suite) {
	header := func(name, value string) core.Message {
		return core.Message{Headers: core.Headers{{Name: name, Value: []byte(value)}}}
	}
	all := []dlq.Letter{
		{MessageID: "error", Error: "a pin 1"},
		{MessageID: "hidden", Message: header("Authorization", "pin")},
		{MessageID: "payload", Message: core.Message{Payload: []byte("\x00\xffpin%")}},
		{MessageID: "other", Message: core.Message{Name: "pin"}, Carry: []byte("pin"), Details: dlq.Details{Stack: "pin"}},
		{MessageID: "name", Message: header("pin-token", "")},
		{MessageID: "value", Message: header("x", "spin")},
		{MessageID: "case", Error: "PIN", Message: header("p", "in")},
	}
	for i := range all {
		all[i].Time = timeAt(i)
	}
	s.addLetters(all...)
	for text, want := range map[string]string{"pin": "error payload name value", "\xffp": "payload", "%": "payload", "p_n": "", "\x04pin": "", "Author": "hidden"} {
		equal(s, "DeadLetters with the text "+formatValue(text), mapSlice(s.deadLetters(journal.DeadLetterFilter{Text: text}), messageID), names(want))
	}
	f := journal.DeadLetterFilter{Text: "pin"}
	page := must(s.admin.DeadLetters(s.ctx, f, journal.Page{After: s.deadLetters(f)[3].ID, Limit: 2, NewestFirst: true}))
	equal(s, "a page of matches", mapSlice(page, messageID), names("name payload"))
	equal(s, "count, first and last time of each group", mapSlice(must(s.admin.DeadLetterGroups(s.ctx, f)), func(g journal.DeadLetterGroup) []int64 {
		return []int64{int64(g.Count), g.First.Unix() - timeAt(0).Unix(), g.Last.Unix() - timeAt(0).Unix()}
	}), [][]int64{{3, 2, 5}, {1, 0, 0}})
	cancelled, cancel := context.WithCancel(s.ctx)
	cancel()
	s.expectError("a cancelled search", errorOf(s.admin.DeleteDeadLetters(cancelled, f)), context.Canceled)
	equal(s, "letters in a replay", s.startReplay(f).Total, 4)
	equal(s, "DeleteDeadLetters", must(s.admin.DeleteDeadLetters(s.ctx, f)), 4)
	equal(s, "the remaining letters", mapSlice(s.deadLetters(allLetters), messageID), names("hidden other case"))
}

func checkGroupLimit(s *suite) {
	const maxGroups = 200
	var specs []string
	for i := range maxGroups + 3 {
		specs = append(specs, "s "+string(rune('一'+i)))
	}
	s.addLettersFromSpecs(specs...)
	groups := must(s.admin.DeadLetterGroups(s.ctx, allLetters))
	equal(s, "groups for 203 different errors", len(groups), maxGroups+1)
	equal(s, "letters in the group for all other errors", groups[0].Count, 3)
}

func checkGroupLastTime(s *suite) {
	s.addLetters(dlq.Letter{Time: timeAt(1)}, dlq.Letter{Time: timeAt(0)})
	for _, f := range []journal.DeadLetterFilter{allLetters, {Since: timeAt(0)}} {
		last := mapSlice(must(s.admin.DeadLetterGroups(s.ctx, f)), func(g journal.DeadLetterGroup) int64 { return g.Last.Unix() })
		equal(s, "Last, in Unix seconds, of the groups matching "+formatValue(f), last, []int64{timeAt(1).Unix()})
	}
}

func checkLetterChangesSpanPages(s *suite) {
	s.addLettersFromSpecs(append(slices.Repeat([]string{"x late"}, moreThanAPage), "y full")...)
	replays := must(s.admin.RequestReplay(s.ctx, allLetters, dlq.ReplayOptions{}))
	equal(s, "subscriptions of the new replays", sorted(mapSlice(replays, func(r dlq.Replay) string { return r.Subscription })), names("x y"))
	equal(s, "DeleteDeadLetters", must(s.admin.DeleteDeadLetters(s.ctx, journal.DeadLetterFilter{Subscription: "x"})), moreThanAPage)
	equal(s, "replays after the letters of one were deleted", sorted(mapSlice(replays, func(r dlq.Replay) string { return s.replayProgress(r.ID) })),
		[]string{"done: 1001 = 0 succeeded, 0 failed, 0 pending", "running: 1 = 0 succeeded, 0 failed, 1 pending"})
	equal(s, "groups", s.groupSummaries(), []string{"1 full"})
}

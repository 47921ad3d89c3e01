// SPDX-License-Identifier: Apache-2.0

package journaltest

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/erase"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/erasure"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

const needsAllParts = needsSchedule | needsEditor | needsErasure

var eraseChecks = []check{
	{"Erase/TextFindsEveryKind", needsAllParts, checkEraseByText},
	{"Erase/KeyIsExact", needsAllParts, checkEraseByKey},
	{"Erase/KeepsOtherPeoplesPublishes", needsAllParts, checkEraseOfPublishes},
	{"Park/TakesThePublishesOutOfARetry", needsAllParts, checkParkOfPublishes},
	{"Erase/DeletesOnlyWhatItListed", needsAllParts, checkEraseOfListed},
	{"Erase/SkipsARowThatChangesAfterItWasRead", needsAllParts, checkEraseOfChangedRow},
	{"Erase/ReportsMessagesInUse", needsAllParts, checkEraseOfBusy},
	{"Erase/KeyStaysHeldWhileAnotherMessageHoldsIt", needsAllParts, checkEraseOfHolders},
	{"Erase/ClearsReplaysAndCrashMarks", needsAllParts, checkEraseOfTraces},
}

const person = "ann@example.com"

var byPerson = erase.Query{Text: person}

func messageWith(payload string) core.Message { return core.Message{Payload: []byte(payload)} }

func letterWith(m core.Message) dlq.Letter {
	return dlq.Letter{MessageID: "m", Endpoint: "a", Subscription: "s", Time: timeAt(0), Error: "late", Message: m}
}

func copyWith(m core.Message) host.Copy {
	return host.Copy{To: core.Destination{Endpoint: "a", Name: "orders"}, Message: m}
}

func localWith(m core.Message, orderKey string) localretry.Entry {
	e := localEntry("", orderKey, 0)
	e.Message = m
	return e
}

// expectErasure runs an erasure, and calls the function meanwhile between listing and deleting. It checks the
// listed messages, and the outcome: the number of deleted messages, followed by the gaps.
func (s *suite) expectErasure(q erase.Query, meanwhile func(), list, outcome string) {
	s.Helper()
	r, err := erase.Run(s.ctx, s.admin, q, func(erase.Report) error {
		if meanwhile != nil {
			meanwhile()
		}
		return nil
	})
	if len(r.Gaps) > 0 {
		s.expectError("erase.Run with gaps", err, erase.ErrIncomplete)
	}
	if !errors.Is(err, erase.ErrIncomplete) {
		mustSucceed(err)
	}
	equal(s, "the list", strings.Join(mapSlice(r.Listed, func(m erase.Message) string { return m.Kind + " " + m.Field }), ", "), list)
	got := fmt.Sprint(r.Deleted, " deleted")
	for _, g := range r.Gaps {
		got += fmt.Sprintf(", %d %s %s", g.Count, g.Kind, g.Reason)
	}
	equal(s, "the outcome", got, outcome)
}

// countStored returns the number of all stored messages.
func (s *suite) countStored() int {
	return len(s.list(journal.Filter{})) + len(s.list(journal.Filter{State: journal.StateScheduled})) + len(s.deadLetters(allLetters))
}

func checkEraseByText(s *suite) {
	hers, other := messageWith("to "+person), messageWith("to bob")
	retry, parked := copyEntry("", 0), copyEntry("", 0)
	retry.Copy.History = []dlq.Attempt{{Error: person}}
	parked.Failures, parked.Reason = 1, person
	s.add(host.JournalEntry{Copy: copyWith(hers), Due: timeAt(0)}, host.JournalEntry{Copy: copyWith(other), Due: timeAt(0)}, retry, parked, copyEntry("other", 0))
	s.changeNamed(scheduleCopy("a", copyWith(hers), 0), scheduleCopy("b", copyWith(other), 0), scheduleCopy("for-"+person, copyWith(other), 0))
	replying := localWith(other, "")
	replying.State = []byte(person)
	s.addLocal(localWith(other, "k"), localWith(hers, "k"))
	s.addLocal(replying)
	failed, panicked := letterWith(other), letterWith(other)
	failed.Error, panicked.Stack = person, person
	s.addLetters(letterWith(hers), failed, panicked, letterWith(other))
	mustSucceed(s.editor.EditDeadLetter(s.ctx, s.deadLetters(allLetters)[0].ID, nil, other.Payload))

	s.expectErasure(byPerson, nil, "scheduled payload, scheduled schedule name, scheduled payload, retry earlier error, retry error, retry payload, "+
		"retry metadata, dead_letter stack, dead_letter error, dead_letter original payload", "10 deleted")
	equal(s, "other people's messages", s.countStored(), 5)
	equal(s, "groups", s.groupSummaries(), []string{"1 late"})
}

func checkEraseByKey(s *suite) {
	keyed := func(key string) core.Message {
		return core.Message{Headers: core.Headers{{Name: "partition-key", Value: []byte(key)}}, Payload: []byte{0xff}}
	}
	key := strings.Repeat("k", 300) // long enough that the journal shortens it
	for _, k := range []string{key, key + "2", strings.ToUpper(key)} {
		s.changeNamed(scheduleCopy(fmt.Sprint(len(k), k[:1]), copyWith(keyed(k)), 0))
		s.addLetters(letterWith(keyed(k)))
		s.addHoldingLetter(core.Destination{Endpoint: "a", Name: "s"}, stored.OrderKey(k))
		s.addLocal(localWith(messageWith(key), stored.OrderKey(k)))
	}
	s.expectErasure(erase.Query{Key: key}, nil, "scheduled key, retry key, dead_letter key, dead_letter key", "4 deleted")
	equal(s, "other people's messages", s.countStored(), 8)
	equal(s, "held keys", len(s.lineLengths("a", "s")), 2)
}

// publishing returns a retry with the ordering key "k". The retry holds one pending publish for each given key.
func publishing(keys ...string) localretry.Entry {
	var all []stored.Outgoing
	for _, key := range keys {
		m := core.Message{Headers: core.Headers{{Name: "partition-key", Value: []byte(key)}}, Payload: []byte("for " + key)}
		all = append(all, stored.Outgoing{Copy: copyWith(m)})
	}
	e := localWith(messageWith("handled"), "k")
	e.State = new(stored.HostData{Publishes: stored.EncodePublishes(all)}).Encode()
	return e
}

// contents returns the state of each matching entry, followed by the payloads inside it.
func (s *suite) contents(f journal.Filter) []string {
	return mapSlice(must(s.admin.List(s.ctx, f, "", 9)), func(e journal.Entry) string {
		return fmt.Sprint(e.State, mapSlice(stored.FromEntry(&e).Contents, func(c stored.Content) string { return string(c.Message.Payload) }))
	})
}

func checkEraseOfPublishes(s *suite) {
	s.addLocal(publishing(person), publishing("bob", person, "", "k", "eve"))
	s.expectErasure(erase.Query{Key: person}, nil, "retry publish key, retry publish key", "2 deleted")
	s.expectErasure(erase.Query{Text: "for EVE"}, nil, "retry publish payload", "1 deleted")
	equal(s, "retries", s.contents(journal.Filter{}), []string{"waiting[handled for bob for  for k]"})
	s.expectErasure(erase.Query{Text: "handled"}, nil, "retry payload", "1 deleted")
	equal(s, "scheduled messages after the retry's own is erased", s.contents(journal.Filter{State: journal.StateScheduled}), []string{"scheduled[for bob]"})
	equal(s, "messages and held keys", []int{s.countStored(), len(s.lineLengths("a", "s"))}, []int{1, 0})
}

func checkParkOfPublishes(s *suite) {
	s.addLocal(publishing("ann", "bob"), localWith(messageWith("next"), "k"))
	tools, entries := operator.Of(s.admin), must(s.admin.List(s.ctx, journal.Filter{}, "", 9))
	s.expectError("Park of a retry without publishes", errorOf(tools.Park(s.ctx, entries[1].ID)), fs.ErrInvalid)

	asRead := stored.FromEntry(&entries[0])
	claimed := s.claimLocal(1)
	_, done, err := tools.Split(s.ctx, asRead, nil, nil)
	equal(s, "Split of a claimed retry", must(done, err), false)
	claimed[0].Attempts++
	mustSucceed(s.journal.WriteLocal(s.ctx, localretry.Batch{Reschedule: claimed[:1], Release: mapSlice(claimed[1:], localID)}))
	_, done, err = tools.Split(s.ctx, asRead, nil, nil)
	equal(s, "Split of a retry that has changed", must(done, err), false)

	ids := must(tools.Park(s.ctx, entries[0].ID))
	equal(s, "the new retries", s.contents(journal.Filter{IDs: ids}), []string{"parked[for ann]", "parked[for bob]"})
	equal(s, "retries", s.contents(journal.Filter{}), []string{"waiting[next]", "parked[for ann]", "parked[for bob]"})
	equal(s, "parked retries in Stats", s.stats()[0].Parked, 2)
}

func checkEraseOfListed(s *suite) {
	hers := messageWith(person)
	for _, name := range names("published replaced delayed") {
		s.changeNamed(scheduleCopy(name, copyWith(hers), len(name)))
	}
	s.addLocal(localWith(hers, ""))
	s.addLetters(letterWith(messageWith("first")))
	edited := s.deadLetters(allLetters)[0].ID
	mustSucceed(s.editor.EditDeadLetter(s.ctx, edited, nil, hers.Payload))
	s.expectErasure(byPerson, func() {
		s.changeNamed(scheduleCopy("replaced", copyWith(messageWith("bob")), 100), scheduleCopy("delayed", copyWith(hers), 100))
		s.claimNamed("a", timeAt(50), 1)
		mustSucceed(s.journal.WriteLocal(s.ctx, localretry.Batch{DeadLetters: []localretry.DeadLetter{{Letter: letterWith(hers), Replaces: s.claimLocal(1)[0].ID}}}))
		mustSucceed(s.editor.EditDeadLetter(s.ctx, edited, nil, []byte("nobody")))
		s.addLocal(localWith(hers, ""))
	}, "scheduled payload, scheduled payload, scheduled payload, retry payload, dead_letter payload",
		"0 deleted, 3 scheduled gone, 1 retry gone, 2 scheduled unlisted, 1 retry unlisted, 1 dead_letter unlisted")
	equal(s, "messages", s.countStored(), 6)
}

func checkEraseOfChangedRow(s *suite) {
	old, c := letterWith(messageWith("old")), copyWith(messageWith("new"))
	s.addLetters(letterWith(c.Message), letterWith(c.Message))
	letters := s.deadLetters(allLetters)
	s.startReplay(journal.DeadLetterFilter{IDs: []string{letters[1].ID}})
	s.changeNamed(scheduleCopy("n", c, 0))
	s.addLocal(localWith(c.Message, ""))
	for table, rows := range map[stored.Table][]erasure.Row{
		stored.Named:   {{ID: "name:n", Due: timeAt(1)}, {ID: "name:n", Due: timeAt(0), Message: []byte("old")}},
		stored.Entries: {{ID: s.claimLocal(1)[0].ID}},
		stored.Letters: {
			{ID: letters[0].ID, Error: "old"}, {ID: letters[0].ID, Error: old.Error, Message: stored.LetterMessage(&old)}, {ID: letters[1].ID, Error: old.Error},
		},
	} {
		equal(s, "deleted rows", len(must(s.builtin.Erasure().Delete(s.ctx, table, rows))), 0)
	}
}

func checkEraseOfBusy(s *suite) {
	hers := messageWith(person)
	s.add(host.JournalEntry{Copy: copyWith(hers), Due: timeAt(0)})
	s.claim(timeAt(1), 1)
	s.addLocal(localWith(hers, ""))
	s.claimLocal(1)
	s.addLetters(letterWith(hers), letterWith(messageWith("\x1f\x8b\x08")))
	s.startReplay(allLetters)
	s.expectErasure(byPerson, nil, "scheduled payload, retry payload, dead_letter payload",
		"0 deleted, 1 scheduled running, 1 retry running, 1 dead_letter replaying, 1 dead_letter unsearchable")
}

func checkEraseOfHolders(s *suite) {
	for _, holder := range names("first second") {
		mustSucceed(s.journal.WriteLocal(s.ctx, localretry.Batch{DeadLetters: []localretry.DeadLetter{{Letter: letterWith(messageWith(holder)), HoldKey: "k"}}}))
	}
	s.addLocal(localEntry("third", "k", 0), localEntry("fourth", "k", 0), localEntry("fifth", "k", 9999), localEntry("sixth", "k", 0))
	for _, step := range []struct{ text, list string }{
		{"third", "retry topic"}, {"first", "dead_letter payload"}, {"fourth", "retry topic"}, {"second", "dead_letter payload"}, {"fifth", "retry topic"},
	} {
		equal(s, "due retries before "+step.text+" is erased", len(s.claimLocal(9)), 0)
		s.expectErasure(erase.Query{Text: step.text}, nil, step.list, "1 deleted")
	}
	equal(s, "retries that run at last", s.finishDue(), names("sixth"))
	equal(s, "held keys", len(s.lineLengths("a", "s")), 0)
}

func checkEraseOfTraces(s *suite) {
	s.addLetters(letterWith(core.Message{Headers: core.Headers{{Name: "partition-key", Value: []byte("7")}}}))
	stop := func(reason string, ownFailure bool) {
		r, p := s.startReplay(allLetters), dlq.Progress{Stop: reason}
		if ownFailure {
			l := s.deadLetters(allLetters)[0].Letter
			l.History = []dlq.Attempt{{Error: reason, Replay: r.ID}}
			p.Failed = []dlq.Letter{l}
		}
		mustSucceed(s.journal.RecordReplay(s.ctx, r.ID, p))
	}
	s.addLetters(letterWith(messageWith("bob"))) // a second letter keeps the replay running until the test stops it
	stop("customer 7 is unknown", false)
	stop("customer 17 is unknown", false)
	stop("no mailbox "+person, true)
	for _, key := range []string{`"a" "s" m`, `"a" "s" order-7`, `"a" "s" order-17`, "running"} {
		mustSucceed(s.journal.SetCrashMark(s.ctx, key, 1))
	}
	s.expectErasure(erase.Query{Key: "7"}, nil, "dead_letter key", "1 deleted")
	equal(s, "reasons of the replays", mapSlice(must(s.admin.Replays(s.ctx, 9)), func(r dlq.Replay) string { return r.Reason }),
		[]string{"(erased)", "customer 17 is unknown", "(erased)"})
	equal(s, "crash marks", must(s.journal.CrashMarks(s.ctx)), map[string]int{`"a" "s" order-17`: 1, "running": 1})
}

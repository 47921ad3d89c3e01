// SPDX-License-Identifier: Apache-2.0

package journaltest

import (
	"io/fs"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
)

var editChecks = []check{
	{"Edits/KeepTheLetterAndItsFirstMessage", needsEditor, checkEdit},
	{"Edits/OriginalsCountTowardsAPage", needsEditor, checkEditedSize},
	{"Edits/TextFindsTheOriginal", needsEditor, checkSearchOfOriginal},
	{"Imports/AddEachLetterOnce", needsEditor, checkImport},
}

func checkEdit(s *suite) {
	first := edgeCaseMessage("k")
	mustSucceed(s.journal.WriteLocal(s.ctx, localretry.Batch{DeadLetters: []localretry.DeadLetter{{HoldKey: "k", Letter: dlq.Letter{
		MessageID: "m", Endpoint: "a", Subscription: "s", Time: timeAt(0), Message: first, Carry: []byte("c"),
		Details: dlq.Details{Unreadable: true, History: []dlq.Attempt{{Time: timeAt(0), Error: "bad"}}},
	}}}}))
	before := s.deadLetters(allLetters)[0].Letter
	id, want := before.ID, before
	expect := func(what string) {
		got := must(s.admin.DeadLetter(s.ctx, id)).Letter
		equal(s, "the letter has no Edited time "+what, got.Edited.IsZero(), false)
		want.Edited = got.Edited
		equal(s, "the letter "+what, got, want)
	}
	r := s.startReplay(allLetters)
	s.expectError("EditDeadLetter during a replay", s.editor.EditDeadLetter(s.ctx, id, nil, nil), fs.ErrInvalid)
	s.expectError("EditDeadLetter of an unknown ID", s.editor.EditDeadLetter(s.ctx, "987654321", nil, nil), journal.ErrNotFound)
	mustSucceed(s.admin.CancelReplay(s.ctx, r.ID))

	want.Original, want.Unreadable, want.Message.Payload = &first, false, []byte("\x00\xff")
	mustSucceed(s.editor.EditDeadLetter(s.ctx, id, first.Headers, want.Message.Payload))
	expect("with a new payload")
	want.Message.Headers, want.Carry = core.Headers{{Name: "new", Value: []byte("v")}}, nil
	mustSucceed(s.editor.EditDeadLetter(s.ctx, id, append(core.Headers{{Name: core.CountHeader}}, want.Message.Headers...), want.Message.Payload))
	expect("with new headers")
	mustSucceed(s.journal.RecordReplay(s.ctx, r.ID, dlq.Progress{Failed: []dlq.Letter{before}}))
	expect("after a late result of the cancelled replay")
	equal(s, "ReadReplay", must(s.journal.ReadReplay(s.ctx, s.startReplay(allLetters).ID, "", 9, hugeLimit)), []dlq.Letter{want})
	equal(s, "letters that hold a key", mapSlice(must(s.admin.HeldKeys(s.ctx, journal.Filter{}, 9)), func(k journal.HeldKey) string { return k.DeadLetter }), []string{id})
}

func checkEditedSize(s *suite) {
	s.addLettersFromSpecs("s late", "s late", "s late")
	mustSucceed(s.editor.EditDeadLetter(s.ctx, s.deadLetters(allLetters)[0].ID, nil, []byte("fixed")))
	equal(s, "ReadReplay of 10 bytes, with 5 in each message and original", s.readReplay(s.startReplay(allLetters).ID, "", 9, 10), names("m0"))
}

func checkSearchOfOriginal(s *suite) {
	s.addLetters(dlq.Letter{MessageID: "m", Endpoint: "a", Subscription: "s", Time: timeAt(0), Message: core.Message{
		Payload: []byte("to ann@example.com"), Headers: core.Headers{{Name: "authorization", Value: []byte("secret")}},
	}})
	mustSucceed(s.editor.EditDeadLetter(s.ctx, s.deadLetters(allLetters)[0].ID, nil, []byte("to nobody")))
	equal(s, "letters found by a credential in the original", len(s.deadLetters(journal.DeadLetterFilter{Text: "secret"})), 0)
	equal(s, "letters deleted by the original's payload", must(s.admin.DeleteDeadLetters(s.ctx, journal.DeadLetterFilter{Text: "ann@"})), 1)
}

func checkImport(s *suite) {
	twin := dlq.Letter{MessageID: "m", Endpoint: "a", Subscription: "s", Time: timeAt(0), Error: "late", Message: message("m"), Carry: []byte("c")}
	s.addLetters(twin, twin)
	export := func() []dlq.Letter {
		return mapSlice(s.deadLetters(allLetters), func(l journal.DeadLetter) dlq.Letter { return l.Letter })
	}
	early := export()
	mustSucceed(s.editor.EditDeadLetter(s.ctx, early[1].ID, nil, []byte("fixed")))
	want := export()
	equal(s, "letters added to their own journal", must(s.editor.AddDeadLetters(s.ctx, early)), 0)
	must(s.admin.DeleteDeadLetters(s.ctx, allLetters))
	equal(s, "letters added, of two with the same first message", must(s.editor.AddDeadLetters(s.ctx, want)), 2)
	s.reopen()
	got := export()
	for what, letters := range map[string][]dlq.Letter{"the same export": want, "an earlier export": early, "an export of imported letters": got} {
		equal(s, "letters added from "+what, must(s.editor.AddDeadLetters(s.ctx, letters)), 0)
	}
	for i := range min(len(got), len(want)) {
		got[i].ID, got[i].Key = want[i].ID, ""
	}
	equal(s, "imported letters", got, want)
	equal(s, "imported letters before a time", len(s.deadLetters(journal.DeadLetterFilter{Until: timeAt(1)})), 2)
	equal(s, "groups", s.groupSummaries(), []string{"2 late"})
	lastOfGroup := func() int64 { return must(s.admin.DeadLetterGroups(s.ctx, allLetters))[0].Last.Unix() }
	equal(s, "the group's last time after an import", lastOfGroup(), timeAt(0).Unix())
	equal(s, "imported letters that expire by their old time", s.expire(timeAt(1)), 0)
	equal(s, "imported letters that expire later", s.expire(time.Now().Add(time.Minute)), 2)
	twin.Time = timeAt(5)
	s.addLetters(twin)
	must(s.editor.AddDeadLetters(s.ctx, want))
	equal(s, "the group's last time after an import of older letters", lastOfGroup(), timeAt(5).Unix())
}

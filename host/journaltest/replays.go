// SPDX-License-Identifier: Apache-2.0

package journaltest

import (
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
)

var replayChecks = []check{
	{"Replays/RemoveOnlyLettersThatSucceeded", needsInspector, checkReplayResults},
	{"Replays/AreReadInPages", needsInspector, checkReplayPages},
	{"Replays/ContinueAfterARestart", needsInspector, checkReplayAfterRestart},
	{"Replays/GoToAnotherSubscription", needsInspector, checkReplayTarget},
	{"Replays/ShowWaitingLettersWhileRunning", needsInspector, checkReplayWaiting},
	{"Replays/AreListedRunningFirst", needsInspector, checkReplayOrder},
}

// startReplay requests one replay. It then calls RunningReplays, as a host does before
// it reads a replay.
func (s *suite) startReplay(f journal.DeadLetterFilter) dlq.Replay {
	s.Helper()
	replays := must(s.admin.RequestReplay(s.ctx, f, dlq.ReplayOptions{}))
	equal(s, "number of replays from RequestReplay", len(replays), 1)
	must(s.journal.RunningReplays(s.ctx))
	return replays[0]
}

func (s *suite) replayProgress(id string) string {
	r := must(s.admin.Replay(s.ctx, id))
	return fmt.Sprintf("%s: %d = %d succeeded, %d failed, %d pending", r.State, r.Total, r.Succeeded, r.Failed, r.Pending)
}

// readReplay calls ReadReplay and returns the message IDs of the letters.
func (s *suite) readReplay(id, after string, n, size int) []string {
	return mapSlice(must(s.journal.ReadReplay(s.ctx, id, after, n, size)), func(l dlq.Letter) string { return l.MessageID })
}

func checkReplayResults(s *suite) {
	s.addLettersFromSpecs("s late", "s late", "s late", "s late")
	r := s.startReplay(allLetters)
	equal(s, "RequestReplay for letters that are in a running replay", must(s.admin.RequestReplay(s.ctx, allLetters, dlq.ReplayOptions{})), nil)
	equal(s, "letters that expire during their replay", s.expire(time.Now()), 0)
	page := must(s.journal.ReadReplay(s.ctx, r.ID, "", 9, hugeLimit))
	equal(s, "number of letters from ReadReplay", len(page), 4)

	failed, gone := page[1], page[1]
	failed.Message, failed.Error, failed.Replays = message("not stored"), "full", 1
	gone.ID, gone.Error = "987654321", "gone"
	for range 2 { // the host repeats the call if the reply to a commit is lost
		mustSucceed(s.journal.RecordReplay(s.ctx, r.ID, dlq.Progress{Succeeded: append(unknownIDs(page[0].ID), page[2].ID), Failed: []dlq.Letter{failed, gone}}))
		equal(s, "replay after RecordReplay", s.replayProgress(r.ID), "running: 4 = 1 succeeded, 1 failed, 2 pending")
		equal(s, "groups after RecordReplay", s.groupSummaries(), []string{"2 late", "1 full"})
	}
	failed.Message = page[1].Message
	equal(s, "letter that failed again", must(s.admin.DeadLetter(s.ctx, failed.ID)).Letter, failed)
	equal(s, "Replay of each letter", mapSlice(s.deadLetters(allLetters), func(l journal.DeadLetter) string { return l.Replay }), []string{r.ID, "", r.ID})
	equal(s, "ReadReplay after RecordReplay", s.readReplay(r.ID, "", 9, hugeLimit), names("m0 m3"))

	mustSucceed(s.admin.CancelReplay(s.ctx, r.ID))
	equal(s, "cancelled replay", s.replayProgress(r.ID), "cancelled: 4 = 1 succeeded, 1 failed, 2 pending")
	equal(s, "ReadReplay after CancelReplay", s.readReplay(r.ID, "", 9, hugeLimit), nil)
	equal(s, "RunningReplays after CancelReplay", must(s.journal.RunningReplays(s.ctx)), nil)
	equal(s, "letters that expire after CancelReplay", s.expire(timeAt(1)), 1)
	next := s.startReplay(allLetters)
	equal(s, "replay of the remaining letters", s.replayProgress(next.ID), "running: 2 = 0 succeeded, 0 failed, 2 pending")
	mustSucceed(s.journal.RecordReplay(s.ctx, next.ID, dlq.Progress{Succeeded: []string{page[1].ID, page[3].ID}}))
	mustSucceed(s.admin.CancelReplay(s.ctx, next.ID))
	equal(s, "replay that ended before CancelReplay", s.replayProgress(next.ID), "done: 2 = 2 succeeded, 0 failed, 0 pending")
	equal(s, "groups after all letters are gone", s.groupSummaries(), nil)
}

func checkReplayPages(s *suite) {
	s.addLettersFromSpecs("s late", "s full", "s late", "s full")
	id, ids := s.startReplay(allLetters).ID, mapSlice(s.deadLetters(allLetters), letterID)
	equal(s, "ReadReplay of 2 letters", s.readReplay(id, "", 2, hugeLimit), names("m0 m1"))
	equal(s, "ReadReplay of 1 byte", s.readReplay(id, "", 9, 1), names("m0"))
	equal(s, "ReadReplay of 10 bytes after m0, with 5 in each message", s.readReplay(id, ids[0], 9, 10), names("m1 m2"))
	mustSucceed(s.journal.RecordReplay(s.ctx, id, dlq.Progress{Succeeded: ids[2:3]}))
	equal(s, "ReadReplay after m2, which is deleted", s.readReplay(id, ids[2], 9, hugeLimit), names("m3"))
}

func checkReplayAfterRestart(s *suite) {
	s.addLettersFromSpecs("s late", "s late")
	options := dlq.ReplayOptions{Rate: 0.5, KeepGoing: true}
	replays := must(s.admin.RequestReplay(s.ctx, allLetters, options))
	equal(s, "number of replays from RequestReplay", len(replays), 1)
	options.Trial = dlq.DefaultTrial
	want := dlq.Replay{
		ID: replays[0].ID, Endpoint: "a", Subscription: "s", Requested: replays[0].Requested, State: dlq.ReplayRunning, Total: 2, Pending: 2, ReplayOptions: options,
	}
	equal(s, "RequestReplay", replays[0], want)
	equal(s, "RunningReplays", must(s.journal.RunningReplays(s.ctx)), replays)
	want.Checkpoint = dlq.Checkpoint{Starts: 2, FailedInARow: 3}
	mustSucceed(s.journal.RecordReplay(s.ctx, want.ID, dlq.Progress{Checkpoint: &want.Checkpoint}))
	mustSucceed(s.journal.RecordReplay(s.ctx, want.ID, dlq.Progress{}))
	s.reopen()
	equal(s, "RunningReplays after a restart", must(s.journal.RunningReplays(s.ctx)), []dlq.Replay{want})
	equal(s, "ReadReplay after a restart", s.readReplay(want.ID, "", 9, hugeLimit), names("m0 m1"))
	mustSucceed(s.journal.RecordReplay(s.ctx, want.ID, dlq.Progress{Stop: "too many failures"}))
	want.State, want.Reason = dlq.ReplayStopped, "too many failures"
	equal(s, "stopped replay", must(s.admin.Replay(s.ctx, want.ID)), want)
	equal(s, "RunningReplays after a stop", must(s.journal.RunningReplays(s.ctx)), nil)
}

func checkReplayTarget(s *suite) {
	s.addLettersFromSpecs("s late")
	options := dlq.ReplayOptions{Trial: 1, ToEndpoint: "b\x00", ToSubscription: "t\xff"}
	must(s.admin.RequestReplay(s.ctx, allLetters, options))
	running := must(s.journal.RunningReplays(s.ctx))
	equal(s, "number of RunningReplays", len(running), 1)
	r := running[0]
	equal(s, "source and options of the replay", []any{r.Endpoint, r.Subscription, r.ReplayOptions}, []any{"a", "s", options})
	mustSucceed(s.journal.RecordReplay(s.ctx, r.ID, dlq.Progress{Failed: must(s.journal.ReadReplay(s.ctx, r.ID, "", 9, hugeLimit))}))
	equal(s, "replay", s.replayProgress(r.ID), "done: 1 = 0 succeeded, 1 failed, 0 pending")
	equal(s, "letters of the first subscription", len(s.deadLetters(journal.DeadLetterFilter{Endpoint: "a", Subscription: "s"})), 1)
}

func checkReplayWaiting(s *suite) {
	s.addLettersFromSpecs(slices.Repeat([]string{"s late"}, dlq.DefaultTrial+1)...)
	id := s.startReplay(allLetters).ID
	waiting := func() []any {
		r := must(s.admin.Replay(s.ctx, id))
		return []any{r.Waiting, r.Due.Unix(), r.Error, r.Reason != ""}
	}
	p, none := dlq.Progress{Checkpoint: &dlq.Checkpoint{}, Waiting: 2, Due: timeAt(9), Error: "down\x00\xff"}, []any{0, time.Time{}.Unix(), "", false}
	mustSucceed(s.journal.RecordReplay(s.ctx, id, p))
	mustSucceed(s.journal.RecordReplay(s.ctx, id, dlq.Progress{}))
	equal(s, "Waiting, Due, Error and whether a Reason names the trial", waiting(), []any{2, timeAt(9).Unix(), p.Error, true})
	mustSucceed(s.journal.RecordReplay(s.ctx, id, dlq.Progress{Checkpoint: p.Checkpoint}))
	equal(s, "the same after the retries", waiting(), none)
	mustSucceed(s.journal.RecordReplay(s.ctx, id, p))
	mustSucceed(s.admin.CancelReplay(s.ctx, id))
	equal(s, "the same after CancelReplay", waiting(), none)
}

func checkReplayOrder(s *suite) {
	s.addLettersFromSpecs("w late", "x late", "y late", "z late")
	ids := mapSlice(names("w x y z"), func(name string) string { return s.startReplay(journal.DeadLetterFilter{Subscription: name}).ID })
	mustSucceed(s.admin.CancelReplay(s.ctx, ids[1]))
	mustSucceed(s.admin.CancelReplay(s.ctx, ids[3]))
	subscription := func(r dlq.Replay) string { return r.Subscription }
	equal(s, "RunningReplays, oldest first", mapSlice(must(s.journal.RunningReplays(s.ctx)), subscription), names("w y"))
	equal(s, "3 Replays, running ones and then the newest first", mapSlice(must(s.admin.Replays(s.ctx, 3)), subscription), names("y w z"))
}

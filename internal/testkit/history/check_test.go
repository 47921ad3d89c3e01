// SPDX-License-Identifier: Apache-2.0

package history

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// parse builds a history from a string such as "pub:a1 start:a1@p ok:a1@p". Each word is one event, written
// VERB:MESSAGE with an optional @PROCESS. The message a1 has the key "a" and version 1, and _1 has no key.
// A word without a verb, such as "a1", is short for "start:a1 ok:a1".
func parse(t *testing.T, text string) (events []Event) {
	t.Helper()
	verbs := map[string]Event{
		"pub": {Kind: Published}, "unconfirmed": {Kind: Published, Outcome: Failed},
		"start": {Kind: Started}, "ok": {Kind: Finished}, "fail": {Kind: Finished, Outcome: Failed},
		"giveup": {Kind: Finished, Outcome: GaveUp}, "drop": {Kind: Finished, Outcome: Dropped},
		"ack": {Kind: Acked}, "store": {Kind: Stored}, "effect": {Kind: Effect}, "dead": {Kind: DeadLettered}, "remain": {Kind: Remaining},
		"exhaust": {Kind: Exhausted}, "probe": {Kind: Probed}, "heal": {Kind: Healed},
		"batch": {Kind: Started, Batch: 1}, "batchok": {Kind: Finished, Batch: 1}, "cancel": {Kind: Finished, Outcome: Failed, Interrupted: true},
		"join": {Kind: Joined}, "open": {Kind: Opened, Pause: 4 * time.Second}, "close": {Kind: Closed}, "lastprobe": {Kind: Probed, LastAttempt: true},
		"commit": {Kind: Committed}, "arrive": {Kind: Arrived, ID: "x"}, "otherid": {Kind: Arrived, ID: "y"}, "noid": {Kind: Arrived},
		"forward": {Kind: Forwarded}, "kill": {Kind: Killed}, "freeze": {Kind: Frozen}, "thaw": {Kind: Thawed}, "note": {Kind: Note, Text: "rebalance"},
	}
	for word := range strings.FieldsSeq(text) {
		verb, rest, hasVerb := strings.Cut(word, ":")
		if !hasVerb {
			events = append(events, parse(t, "start:"+word+" ok:"+word)...)
			continue
		}
		e, ok := verbs[verb]
		if !ok {
			t.Fatalf("unknown verb in %q", word)
		}
		e.Message, e.Process, _ = strings.Cut(rest, "@")
		if e.Kind == Published || e.Kind == Committed {
			e.Key = strings.Trim(e.Message[:1], "_")
			e.Version, _ = strconv.Atoi(e.Message[1:2])
		}
		events = append(events, e)
	}
	return events
}

func summarize(violations []Violation) string {
	var found []string
	for _, v := range violations {
		found = append(found, fmt.Sprint(v.Rule, " ", v.Message))
	}
	return strings.Join(found, ", ")
}

func always(string) bool { return true }

func isA1(message string) bool { return message == "a1" }

func TestCheck(t *testing.T) {
	var (
		once        = Promises{}
		atLeastOnce = Promises{MayDuplicate: always}
		losesA1     = Promises{MayLose: isA1, KeyOrder: true}
		ordered     = Promises{MayDuplicate: always, KeyOrder: true}
		firstRuns   = Promises{FirstRunOrder: true}
		mayRerun    = Promises{FirstRunOrder: true, MayDuplicate: always}
		lateA1      = Promises{FirstRunOrder: true, MayStartLate: isA1}
		oneGroup    = Promises{FirstRunOrder: true, OrderGroup: func(string) string { return "all" }}
		reordersA1  = Promises{KeyOrder: true, MayReorder: isA1}
		twoWorkers  = Promises{Workers: 2, ByKey: true, MayDuplicate: always}
		inbox       = Promises{MayDuplicate: always, KeyOrder: true, Inbox: true}
		healthyA1   = Promises{MayDuplicate: always, Healthy: isA1}
		forwards    = Promises{MayDuplicate: always, KeyOrder: true, Forwards: true}
	)
	const two, three = "pub:a1 pub:a2 ", "pub:a1 pub:a2 pub:a3 "
	tests := []struct {
		name     string
		promises Promises
		history  string
		want     string
	}{
		{"every ending counts", once, three + "fail:a1 a1 giveup:a2 dead:a2 drop:a3", ""},
		{"publish recorded late", once, "a1 pub:a1", ""},
		{"never handled", once, "pub:a1", "lost a1"},
		{"only failed", once, "pub:a1 fail:a1 ack:a1", "lost a1"},
		{"dead letter missing", once, "pub:a1 giveup:a1", "lost a1"},
		{"loss allowed for one message", losesA1, three + "a3", "lost a2"},
		{"unconfirmed publish may vanish", once, "unconfirmed:a1 fail:a1", ""},
		{"unconfirmed but acked or stored", once, "unconfirmed:a1 ack:a1 unconfirmed:a2 store:a2", "lost a1, lost a2"},
		{"confirmed at the second try", once, "unconfirmed:a1 pub:a1", "lost a1"},
		{"never published", once, "a1", "invented a1"},
		{"handled twice", once, "pub:a1 a1 a1", "duplicated a1"},
		{"handled and dead-lettered", once, "pub:a1 a1 dead:a1", "duplicated a1"},
		{"duplicates allowed", atLeastOnce, "pub:a1 a1 a1 dead:a1", ""},
		{"stranded is not lost", once, "pub:a1 remain:a1", "stranded a1"},
		{"stranded after its success", atLeastOnce, "pub:a1 a1 remain:a1", "stranded a1"},

		{"order not promised", atLeastOnce, two + "a2 a1", ""},
		{"keys are independent", ordered, "pub:a2 pub:b1 a2 b1", ""},
		{"no key", ordered, "pub:_1 pub:_2 _2 _1", ""},
		{"equal versions", ordered, "pub:a1 pub:a1x a1x a1 a1x", ""},
		{"unconfirmed publish may come late", ordered, "unconfirmed:a1 pub:a2 a2 a1", ""},
		{"first finishes swapped", ordered, two + "a2 a1", "overtaken a1"},
		{"catching up does not excuse overtaking", ordered, two + "a2 a1 a2", "overtaken a1"},
		{"retry overtaken", ordered, three + "a1 fail:a2 a3 a2", "overtaken a2"},
		{"giving up overtakes", ordered, two + "giveup:a2 dead:a2 a1", "overtaken a1"},
		{"dead letter read late", ordered, two + "giveup:a1 a2 dead:a1", ""},
		{"dead letter without a run", ordered, two + "a2 dead:a1", ""},
		{"drop releases the key", ordered, two + "drop:a1 a2", ""},
		{"rewind that catches up", ordered, three + "a1 a2 a3 a2 a3", ""},
		{"two rewinds", ordered, three + "a1 a2 a3 a2 a1 a2 a3", ""},
		{"old version is last", ordered, three + "a1 a2 a3 a2", "stale key a2"},
		{"rewind stops halfway", ordered, three + "a1 a2 a3 a1 a2", "stale key a2, rewound a1"},
		{"rewind skips a version", ordered, three + "a1 a2 a3 a1 a3", "rewound a1"},
		{"old message gives up last", ordered, two + "giveup:a1 dead:a1 a2 giveup:a1", "stale key a1"},
		{"failed attempt changes nothing", ordered, two + "a1 a2 fail:a1", ""},
		{"failed attempt does not catch up", ordered, two + "a1 a2 a1 fail:a2", "stale key a1"},
		{"catches up by giving up", ordered, two + "a1 a2 a1 giveup:a2 dead:a2", ""},
		{"catches up by a dead letter without a run", ordered, two + "a1 a2 a1 dead:a2", ""},
		{"late letter does not catch up", ordered, two + "a1 giveup:a2 a1 dead:a2", "stale key a1"},
		{"catches up by a redelivery over the limit", ordered, two + "a1 giveup:a2 a1 exhaust:a2 dead:a2", ""},
		{"redelivery over the limit comes too early", ordered, two + "a1 giveup:a2 exhaust:a2 a1 dead:a2", "stale key a1"},
		{"slow handler", ordered, two + "start:a1@A a1@B a2@B ok:a1@A", "stale key a1"},

		{"frozen handler finishes", ordered, two + "start:a1@A freeze:@A a1@B a2@B thaw:@A ok:a1@A", ""},
		{"start reported as the freeze begins", ordered, two + "freeze:@A start:a1@A a1@B a2@B thaw:@A ok:a1@A", ""},
		{"stale prefetch after a thaw", ordered, three + "start:a1@A freeze:@A a1@B a2@B a3@B thaw:@A ok:a1@A a2@A", "stale key a2"},
		{"frozen run is repeated", ordered, two + "start:a1@A freeze:@A a1@B a2@B thaw:@A fail:a1@A a1@A", "stale key a1"},
		{"another process was frozen", ordered, two + "start:a1@A freeze:@C a1@B a2@B thaw:@C ok:a1@A", "stale key a1"},
		{"freeze before the run", ordered, two + "freeze:@A thaw:@A start:a1@A a1@B a2@B ok:a1@A", "stale key a1"},
		{"kill ends the frozen run", ordered, two + "start:a1@A freeze:@A kill:@A a1@B a2@B a1@A", "stale key a1"},
		{"takeover skips the frozen message", ordered, two + "start:a1@A freeze:@A a2@B thaw:@A ok:a1@A", "overtaken a1"},

		{"rolled-back runs", inbox, two + "a1 a1 effect:a1 a2 effect:a2 a1", ""},
		{"two effects", inbox, "pub:a1 effect:a1 effect:a1", "repeated effect a1"},
		{"success without an effect", inbox, "pub:a1 a1 ack:a1", "lost a1"},
		{"effects swapped", inbox, two + "a1 a2 effect:a2 effect:a1", "overtaken a1"},
		{"frozen effect", inbox, two + "start:a1@A freeze:@A a2@B effect:a2 thaw:@A ok:a1@A effect:a1", "overtaken a1"},
		{"gives up again while the newer is skipped", inbox, two + "giveup:a1 dead:a1 effect:a2 giveup:a1 dead:a1", ""},
		{"effect after giving up", inbox, two + "giveup:a1 dead:a1 effect:a2 effect:a1", "stale key a1"},
		{"effect after both gave up", inbox, two + "giveup:a1 dead:a1 giveup:a2 dead:a2 effect:a1", ""},

		{"healthy message is dead-lettered", healthyA1, two + "a1 dead:a1 giveup:a2 dead:a2", "blamed a1"},

		{"a retry may be overtaken", firstRuns, two + "start:a1 fail:a1 a2 a1", ""},
		{"first runs swapped", firstRuns, three + "a3 a1 a2", "overtaken a2, overtaken a1"},
		{"a failed first run is early", firstRuns, two + "start:a2 fail:a2 a1 a2", "overtaken a1"},
		{"first runs overlap", firstRuns, two + "start:a1 start:a2 ok:a1 ok:a2", "overtaken a1"},
		{"first runs share a batch", firstRuns, two + "batch:a1 batch:a2 batchok:a1 batchok:a2", ""},
		{"a batch is out of order", firstRuns, two + "batch:a2 batch:a1 batchok:a1 batchok:a2", "overtaken a1"},
		{"a first run outlasts a takeover", mayRerun, two + "start:a1@A a1@B a2@B ok:a1@A", ""},
		{"a takeover starts out of order", mayRerun, two + "a2@B a1@B", "overtaken a1"},
		{"one message may start late", lateA1, three + "a3 a1 a2", "overtaken a2"},
		{"a group orders several keys", oneGroup, "pub:a1 pub:b2 b2 a1", "overtaken a1"},
		{"one message may be reordered", reordersA1, three + "a3 a1 a2", "overtaken a2"},

		{"too many calls", twoWorkers, "pub:a1 pub:b1 pub:c1 start:a1 start:b1 c1 ok:a1 ok:b1", "overlapped c1"},
		{"a batch takes one worker", twoWorkers, two + "pub:b1 batch:a1 batch:a2 b1 batchok:a1 batchok:a2", ""},
		{"a key runs twice at once", twoWorkers, two + "start:a1 a2 ok:a1", "overlapped a2"},
		{"a key runs in two processes", twoWorkers, two + "start:a1@A a2@B ok:a1@A", ""},
		{"a kill frees the key", twoWorkers, two + "start:a1@A kill:@A a1@A a2@A", ""},

		{"forwards repeat", forwards, two + "a1 a2 forward:a1 forward:a2 forward:a1", ""},
		{"forward missing", forwards, two + "a1 a2 forward:a2", "lost a1"},
		{"no forward without a success", forwards, two + "giveup:a1 dead:a1 drop:a2", ""},
		{"forwards swapped", forwards, two + "a1 a2 forward:a2 forward:a1", "overtaken a1"},
		{"forward of a redelivered dead letter", forwards, two + "giveup:a1 dead:a1 a2 a1 a2 forward:a2 forward:a1", ""},

		{"outbox repeats", once, "commit:a1 commit:a2 arrive:a1 arrive:a2 arrive:a1", ""},
		{"outbox destinations are independent", once, "arrive:a2 arrive:b1 commit:b1 commit:a2", ""},
		{"outbox out of order", once, "commit:a1 commit:a2 arrive:a2 arrive:a1 arrive:a2", "overtaken a1"},
		{"outbox repeats all", Promises{OutboxEndsOnNewest: true}, "commit:a1 commit:a2 arrive:a1 arrive:a2 arrive:a1 arrive:a2", ""},
		{"outbox ends on an old message", Promises{OutboxEndsOnNewest: true}, "commit:a1 commit:a2 arrive:a1 arrive:a2 arrive:a1", "rewound a1"},
		{"outbox loses", once, "commit:a1 commit:a2 arrive:a2", "lost a1"},
		{"outbox strands", once, "commit:a1 remain:a1", "stranded a1"},
		{"rolled-back message arrives", once, "arrive:a1", "invented a1"},
		{"ID changes", once, "commit:a1 arrive:a1 otherid:a1", "unstable ID a1"},
		{"ID missing", once, "commit:a1 noid:a1", "unstable ID a1"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := summarize(Check(parse(t, tt.history), tt.promises)); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestExcerptShowsTheEventsConcernedAndTheFaultsBetweenThem(t *testing.T) {
	tests := []struct{ history, want string }{
		{"note: pub:a1 pub:a2 pub:b1 ok:a1@A kill:@A b1@B ok:a2@B note: ok:a1@B kill:@B", `stale key: a1 (version 1 of key a) finished after a2 (version 2), which did not run again
      1 a1 published as version 1 of key a
      2 a2 published as version 2 of key a
      4 [A] a1 finished (succeeded)
      5 [A] killed
      8 [B] a2 finished (succeeded)
      9 rebalance
     10 [B] a1 finished (succeeded)`},
		{"pub:_1 ack:_1 kill:@A kill:@B", `lost: _1 was accepted, but was neither handled nor dead-lettered
      0 _1 published
      1 _1 acked
      2 [A] killed`},
	}
	for _, tt := range tests {
		got := Check(parse(t, tt.history), Promises{MayDuplicate: always, KeyOrder: true})
		if len(got) != 1 || got[0].String() != tt.want {
			t.Errorf("got %v, want %s", got, tt.want)
		}
	}
}

func TestLongExcerptKeepsBothEnds(t *testing.T) {
	events := parse(t, "pub:a1 "+strings.Repeat("fail:a1 ", 1000)+"remain:a1")
	lines := strings.Split(Check(events, Promises{})[0].String(), "\n")
	if len(lines) != 2*excerptLines+2 || !slices.Contains(lines, "    ... 952 more events") || lines[len(lines)-1] != "   1001 a1 remaining" {
		t.Errorf("got %q, want %d events from each end", lines, excerptLines)
	}
}

// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/longshore-go/longshore/internal/testkit/history"
)

// check is a rule that the simulation checks.
type check string

const (
	checkLoss        check = "no message is lost"
	checkDuplicates  check = "no message ends twice"
	checkLetters     check = "no dead letter without a cause"
	checkRepeats     check = "a fault excuses few repeats"
	checkAttempts    check = "a wait costs no attempt"
	checkProbes      check = "an open circuit spreads its probes"
	checkResumes     check = "work resumes after a fault"
	checkWaits       check = "no wait beside an idle worker"
	checkOneWorker   check = "one worker starts in order"
	checkByKey       check = "ByKey starts each key in order"
	checkKeyOrder    check = "KeepOrder holds through retries"
	checkForwards    check = "forwards arrive"
	checkInbox       check = "one effect under the inbox"
	checkOutbox      check = "the outbox sends in order"
	checkOwner       check = "only a partition's owner runs it"
	checkHandover    check = "no new start during a handover"
	checkDeliveries  check = "waits stay within the delivery limit"
	checkUnrelated   check = "others progress during an endless fault"
	checkStall       check = "a stall or hung handler is reported"
	checkFalseStalls check = "no stall without a fault"
	checkTimes       check = "no scheduled message is early or lost"
	checkCancels     check = "cancels and replacements hold"
	checkOverflow    check = "a gateway's source drops nothing"
	checkResends     check = "only publishes in flight repeat"
	checkOldestFirst check = "stored publishes go oldest first"
	checkCatchUp     check = "a backlog runs before new messages"
	checkQuiet       check = "an outage reads only probes"
	checkDrain       check = "a working uplink drains the journal"
	checkSlowOrder   check = "slowness alone reorders nothing"
	checkRefusals    check = "a refused publish waits for its backoff"
	checkHealthy     check = "healthy topics move between refusals"
	checkDirect      check = "journal writes stop after a stall" // only in fixed scenarios
	checkHalts       check = "a move halts handlers and publishes"
	checkLeftovers   check = "a finished move leaves nothing behind"
	checkKept        check = "a move keeps attempts and due times"
	checkLate        check = "a late replica stays halted"
)

var checks = []check{
	checkLoss, checkDuplicates, checkLetters, checkRepeats, checkAttempts, checkProbes, checkResumes, checkWaits,
	checkOneWorker, checkByKey, checkKeyOrder, checkForwards, checkInbox, checkOutbox,
	checkOwner, checkHandover, checkDeliveries, checkUnrelated, checkStall, checkFalseStalls, checkTimes, checkCancels,
	checkOverflow, checkResends, checkOldestFirst, checkCatchUp, checkQuiet, checkDrain, checkSlowOrder, checkRefusals, checkHealthy,
	checkHalts, checkLeftovers, checkKept, checkLate,
}

// tally records the messages to which each check has applied in one run. A check of the whole run uses the
// empty name.
type tally map[check]map[string]bool

func (t tally) add(c check, name string) {
	if t[c] == nil {
		t[c] = make(map[string]bool)
	}
	t[c][name] = true
}

// tallyHistory records which of package history's rules applied to each message.
func (w *world) tallyHistory(events []history.Event, x *excuses) {
	for _, e := range events {
		name := e.Message
		add := func(c check, applies bool) {
			if applies {
				w.tally.add(c, name)
			}
		}
		switch e.Kind {
		case history.Published:
			handled := w.byName[name].hasHandler()
			add(checkLoss, !x.mayLose(name))
			add(checkDuplicates, !x.mayDuplicate(name))
			add(checkLetters, w.DeadLetters != "none" && x.isHealthy(name))
			add(checkKeyOrder, handled && w.keepsOrder() && !x.mayReorder(name))
			add(checkRepeats, x.limitsRepeats(name))
			if _, row := w.orderGroupOf(w.byName[name]); row != "" {
				add(row, w.runs[name] > 0 && !x.mayStartLate(name))
			}
			add(checkForwards, handled && w.Output != "none" && !x.mayLose(name))
			add(checkInbox, handled && w.Inbox)
		case history.Probed:
			add(checkProbes, len(w.spares[start{e.Process, e.At}]) > 0)
		case history.Started:
			followsFault := func(s *injectedFault) bool { return w.byName[name].at < s.ended && s.ended <= e.At }
			if slices.ContainsFunc(w.injected, followsFault) {
				w.tally.add(checkResumes, "")
			}
		case history.Committed:
			_, name, _ = strings.Cut(name, "-")
			add(checkOutbox, !x.mayReorder(e.Message))
		default:
		}
	}
}

// shares sums up, over many runs, how often each check has applied.
type shares struct {
	runs    int
	byCheck map[check]share
}

// share counts every run equally, because some have a hundred times as many messages as others.
type share struct{ runs, messages float64 }

func (s *shares) add(messages int, applied tally) {
	if s.byCheck == nil {
		s.byCheck = make(map[check]share)
	}
	s.runs++
	for c, names := range applied {
		sum := s.byCheck[c]
		sum.runs++
		if !names[""] {
			sum.messages += float64(len(names)) / float64(messages)
		}
		s.byCheck[c] = sum
	}
}

// String returns a table of the share of runs, and of an average run's messages, to which each check has applied.
func (s *shares) String() string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "Check\tOf %d runs\tOf their messages\n", s.runs)
	percent := func(n float64) string { return fmt.Sprintf("%5.1f%%", 100*n/float64(s.runs)) }
	for _, c := range checks {
		sum, messages := s.byCheck[c], ""
		if sum.messages > 0 {
			messages = percent(sum.messages)
		}
		fmt.Fprintf(table, "%s\t%s\t%s\n", c, percent(sum.runs), messages)
	}
	table.Flush()
	return text.String()
}

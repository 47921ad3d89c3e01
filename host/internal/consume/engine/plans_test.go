// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/testkit/outcometable"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// minTrials guards against a table parser that silently skips rows.
const minTrials = 500

// Each row of the settlement table runs on a real consumer, with each step succeeding or failing as the row
// specifies. The executed steps must match both the row and the steps that the plan predicts.
func TestExecutorFollowsTheSettlementTable(t *testing.T) {
	all, err := outcometable.Read("../../../../internal/fate/testdata/rows.tsv")
	if err != nil {
		t.Fatal(err)
	}
	others := outcometable.ExcludedRows()
	ran := 0
	for _, r := range all {
		if others[r.ID] != "" || r.Outcome == "start" {
			continue
		}
		trials, err := r.Trials()
		if err != nil {
			t.Fatalf("%s: %v", r.ID, err)
		}
		for _, x := range trials {
			ran++
			t.Run(r.Outcome+" with "+r.Declaration+","+x.Name, func(t *testing.T) {
				t.Log("row", r.ID)
				synctest.Test(t, func(t *testing.T) { runTrial(t, x) })
			})
		}
	}
	if ran < minTrials {
		t.Errorf("%d plans were carried out, want at least %d", ran, minTrials)
	}
}

// runTrial delivers one message and checks the plan that it triggers.
func runTrial(t *testing.T, x outcometable.Trial) {
	c := x.Case
	want := strings.ReplaceAll(x.Want, "REQUEUE(7s)=CUT", "REQUEUE(7s)") // shutdown interrupts only the delay; the requeue is still sent
	steps := parse(x)
	j, journalFails := newJournal(nil), steps.fails(fate.ActStore) || steps.fails(fate.ActPark)
	if journalFails {
		j = newJournal(failWrites)
	}
	b := newFixture(t, c.Source, func(*settlement.Delivery) settlement.HandlerResult {
		if c.Void != fate.VoidLive {
			time.Sleep(time.Second)
		}
		result := settlement.HandlerResult{Outcome: c.Outcome}
		if c.Outcome.Cause != core.CauseReturned {
			result.Err = errors.New("broken")
		}
		return result
	}, func(s *setup) {
		s.o.Policy = x.Policy
		s.o.RetryTo, s.o.Dead = c.Retry, c.Dead
		s.o.RetryTo.To = core.Destination{Endpoint: "in", Name: x.Names.Retry}
		s.o.Dead.To = core.Destination{Endpoint: "in", Name: x.Names.Dead}
		if c.Retry.State == fate.RouteRefused {
			s.o.RetryFunc = func(*settlement.Delivery) (fate.Route, error) { return fate.Route{}, errors.New("no topic") }
		}
		if c.Journal {
			s.journal = j
		}
		s.waiting.Messages = 10
		s.plugin = steps.script
	}, observe)
	if journalFails {
		b.waiting.Store().Stop() // a failed write is tried again until shutdown, and only then fails its step
	}
	if c.Full {
		for range 10 {
			b.waiting.Reserve(b.consumer.executor.Sender, 1)
		}
	}
	m := message("x")
	if !c.Journal { // after a failed ack, the row of a message with an identity is kept for its redelivery
		m.Identity = []byte("id")
	}
	m.Attempt = c.Attempt.Native
	m.Message.Headers = x.Headers
	if len(x.Headers) == 0 && c.Attempt.Copies > 0 {
		m.Message.Headers = core.Headers{}.ForCopy(nil, c.Attempt.Copies)
	}
	synctest.Wait()
	earlier := 0 // redeliver until the minimum retry delay has grown to the one that the row expects
	for ; c.Attempt.Native == 0 && fate.Floor(uint32(earlier)+1) < c.Floor; earlier++ {
		b.p.deliver(m)
		time.Sleep(2 * time.Second)
	}
	synctest.Wait()
	b.plans, b.p.verdicts = nil, nil
	b.logs.buf.Reset()
	synctest.Wait()
	b.p.deliver(m)
	synctest.Wait()
	if c.Void != fate.VoidLive {
		b.p.void(&transportpb.Void{All: true, Returns: c.Void == fate.VoidReturns})
	}
	switch {
	case strings.Contains(want, "=CUT"):
		time.Sleep(time.Second)
		synctest.Wait()
		b.waiting.Close(t.Context())
	case c.Journal:
		time.Sleep(publish.DefaultTimeout * 3 / 2) // long enough to park a copy once, but not twice
	default:
		time.Sleep(2 * time.Hour)
	}
	if strings.HasSuffix(want, "KEEP") {
		b.consumer.StopIntake()
	}
	synctest.Wait()
	got := b.observed()
	if len(got) != 1 {
		t.Fatalf("%d plans were carried out: %v", len(got), got)
	}
	executed, background := want, ""
	if i := strings.Index(want, "; PUBLISH+"); i >= 0 && c.Journal {
		executed, background = want[:i], want[i:]
	}
	if diff := cmp.Diff(executed, fate.Path(got[0].trace).Text(x.Names)); diff != "" {
		t.Error(diff)
	}
	checkPrinted(t, got[0])
	checkEffects(t, b, got[0], background)
	if c.Journal {
		checkJournal(t, b, j, x)
	}
	if c := b.consumer.Counters(); c.Received != uint64(earlier)+1 || c.InWork != 0 {
		t.Errorf("counters %+v", c)
	}
}

// scripted holds the results that a row of the settlement table prescribes for each action.
type scripted struct {
	results map[fate.Act][]fate.Result
	returns bool
}

// parse extracts the results that the plugin and the journal must return in a trial.
func parse(x outcometable.Trial) scripted {
	s := scripted{results: make(map[fate.Act][]fate.Result), returns: strings.HasPrefix(x.Name, "returns")}
	results := x.Results()
	for i, text := range strings.Split(x.Want, "; ") {
		word, _, _ := strings.Cut(text, "(")
		word, _, _ = strings.Cut(word, "=")
		action, ok := map[string]fate.Act{
			"PUBLISH": fate.ActPublish, "ACK": fate.ActAck, "STORE": fate.ActStore, "PARK": fate.ActPark,
		}[strings.SplitN(word, "+", 2)[0]]
		if ok {
			s.results[action] = append(s.results[action], results[i])
		}
	}
	return s
}

// fails reports whether the action fails.
func (s scripted) fails(a fate.Act) bool {
	return len(s.results[a]) > 0 && s.results[a][0] == fate.ResultFailed
}

// script makes the plugin return the scripted results.
func (s scripted) script(p *plugin) {
	p.receipt = func(_ *frame.Outgoing, n int) (frame.Receipt, bool) {
		r := fate.ResultDone
		if all := s.results[fate.ActPublish]; len(all) > 0 {
			r = all[min(n, len(all))-1]
		}
		switch r {
		case fate.ResultTransient:
			return frame.Receipt{Status: frame.ReceiptRefused, Fault: &core.Fault{Message: "no route", Transient: true}}, true
		case fate.ResultRefused:
			return frame.Receipt{Status: frame.ReceiptRefused, Fault: &core.Fault{Message: "no rights"}}, true
		case fate.ResultUnknown:
			return frame.Receipt{Status: frame.ReceiptUnknown}, true
		default:
			return frame.Receipt{Status: frame.ReceiptConfirmed}, true
		}
	}
	p.answer = func(v frame.VerdictRun) (frame.SettleStatus, *core.Fault) {
		if v.Kind != core.VerdictAck || len(s.results[fate.ActAck]) == 0 {
			return frame.SettleDone, nil
		}
		switch s.results[fate.ActAck][0] {
		case fate.ResultFailed:
			return frame.SettleFailed, &core.Fault{Message: "connection lost"}
		case fate.ResultStaleReturns, fate.ResultStaleGone:
			p.down <- frame.SubscribeResponse{Void: &transportpb.Void{All: true, Returns: s.returns}}
			return frame.SettleStale, nil
		default:
			return frame.SettleDone, nil
		}
	}
}

// checkPrinted checks that the executed steps match the path that the plan predicts for the same results.
func checkPrinted(t *testing.T, o observed) {
	t.Helper()
	i := 0
	printed := o.plan.Path(func(fate.Step) fate.Result {
		i++
		if i > len(o.trace) {
			return fate.ResultDone
		}
		return o.trace[i-1].Result
	}, nil)
	if n := len(o.trace); o.c.Journal && len(printed) > n && printed[n].Step.Do == fate.ActPublishLater {
		printed = printed[:n] // the store carries out the remaining steps
	}
	if diff := cmp.Diff(printed.Text(fate.Names{}), fate.Path(o.trace).Text(fate.Names{})); diff != "" {
		t.Errorf("predicted and executed steps differ: %s", diff)
	}
}

// checkEffects checks that the verdicts, publishes and logs match the executed steps, and the steps
// that the store carries out in the background.
func checkEffects(t *testing.T, b *fixture, o observed, background string) {
	t.Helper()
	var verdicts, published int
	lines := strings.Count(background, "WARN(")
	for _, d := range o.trace {
		switch d.Step.Do {
		case fate.ActAck, fate.ActRequeue, fate.ActReject, fate.ActRelease, fate.ActKeep:
			verdicts++
		case fate.ActPublish, fate.ActPublishLater:
			if d.Result == fate.ResultDone {
				published++
			}
		case fate.ActLog:
			lines++
		default:
		}
	}
	if n := len(o.trace); n > 0 && o.trace[n-1].Step.Do == fate.ActKeep && o.c.Source.Unsettled == core.UnsettledLost {
		lines++ // expect one more log record, because shutdown loses this message
	}
	if got := len(b.p.kinds()); got != verdicts {
		t.Errorf("%d verdicts %v, the trace has %d", got, b.p.kinds(), verdicts)
	}
	if sent := b.p.outgoing(); len(sent) < published {
		t.Errorf("%d were published, the trace has %d", len(sent), published)
	}
	for _, s := range b.p.outgoing() {
		if !s.Headers.Has(core.CountHeader) {
			t.Errorf("a copy was published without a count: %+v", s)
		}
	}
	besides := 0
	for _, code := range []string{"L-COUNT", "L-ABND", "L-FULL", "L-JOURNAL"} {
		besides += len(b.logs.lines(code))
	}
	if got := len(b.logs.lines("")) - besides; got != lines {
		t.Errorf("%d lines, the trace has %d: %v", got, lines, b.logs.lines(""))
	}
}

// checkJournal checks that a stored copy is published, parked, kept or deleted as the row specifies.
func checkJournal(t *testing.T, b *fixture, j *journal, x outcometable.Trial) {
	t.Helper()
	var wantWaiting, wantParked int
	switch steps := parse(x); {
	case steps.fails(fate.ActStore), steps.fails(fate.ActPark):
	case strings.Contains(x.Want, "PARK"):
		wantParked = 1
	case strings.Contains(x.Want, "=CUT"), x.Case.Retry.Caps.Retains == core.RetainProcess: // this plugin does not deliver the copy
		wantWaiting = 1
	}
	if waiting, parked := j.counts(); waiting != wantWaiting || parked != wantParked {
		t.Errorf("got %d waiting and %d parked copies, want %d and %d", waiting, parked, wantWaiting, wantParked)
	}
	if strings.Contains(x.Want, "FORGET") {
		if got, want := len(b.p.outgoing()), strings.Count(x.Want, "PUBLISH"); got != want {
			t.Errorf("got %d published copies, want %d", got, want)
		}
	}
}

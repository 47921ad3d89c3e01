// SPDX-License-Identifier: Apache-2.0

package diagnosis

import (
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/health/stall"
)

func TestEveryKindHasBoundedWording(t *testing.T) {
	long := strings.Repeat("é\n", 10_000)
	for _, k := range kinds {
		f := Finding{Kind: k.name, Endpoint: long, Subscription: long, Error: long, HoldsUp: []core.Destination{{Name: long}}}
		p := List([]Report{{Findings: causesOf([]Finding{f})}})[0]
		text := p.Headline + p.Impact + p.Advice
		if p.Headline == "" || p.Advice == "" || len(text) > 600 || len(p.Error) > 2100 || strings.Contains(text, "\n") || !utf8.ValidString(text+p.Error) {
			t.Errorf("%s is described as %q, with an error of %d bytes", k.name, text, len(p.Error))
		}
	}
}

func TestNoKindsExplainEachOther(t *testing.T) {
	for _, k := range kinds {
		if reaches(k.name, k.name, 5) { // a cycle would hide a problem altogether
			t.Errorf("%s explains itself through other kinds", k.name)
		}
	}
}

func reaches(from, to Kind, steps int) bool {
	for _, next := range kindOf(from).explains {
		if next == to || steps > 0 && reaches(next, to, steps-1) {
			return true
		}
	}
	return false
}

func TestCauseExplainsOnlyTheWorkThatItHoldsUp(t *testing.T) {
	causes := causesOf([]Finding{
		{Kind: SubscriptionDown, Endpoint: "a", Subscription: "orders"},
		{Kind: SubscriptionDown, Endpoint: "b", Subscription: "orders"},
		{Kind: Destination, Endpoint: "a"},
		{Kind: Destination, Endpoint: "b"},
		{Kind: Broker, Endpoint: "a", HoldsUp: []core.Destination{{Endpoint: "a", Name: "orders"}}},
	})
	var got []string
	for _, f := range causes {
		got = append(got, string(f.Kind)+"@"+f.Endpoint)
	}
	if want := "broker@a subscription@b destination@b"; strings.Join(got, " ") != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func deriveUntilStalled(facts *Facts, w stall.Wait) (result Result, memory Memory) {
	for range stall.Samples + 1 {
		facts.Now = facts.Now.Add(stall.Interval)
		facts.Sample = stall.Sample{At: facts.Now, Waits: []stall.Wait{w}}
		result, memory = Derive(*facts, memory)
	}
	return result, memory
}

func TestFrequentHealthChecksDoNotMakeAStall(t *testing.T) {
	facts := Facts{Now: time.Now(), Sample: stall.Sample{At: time.Now(), Waits: []stall.Wait{{For: stall.Journal}}}}
	var got Result
	var memory Memory
	for range 2 * stall.Samples {
		got, memory = Derive(facts, memory)
	}
	if len(got.Stalls) > 0 {
		t.Errorf("got %v from one sample", got.Stalls)
	}
}

func TestStallIsNotListedJustAfterItsCauseHasEnded(t *testing.T) {
	facts := Facts{Now: time.Now(), Findings: []Finding{{Kind: Journal}}}
	_, memory := deriveUntilStalled(&facts, stall.Wait{For: stall.Journal})
	facts.Findings = nil
	for _, want := range []int{0, 1} {
		facts.Now = facts.Now.Add(recovery / 2)
		var got Result
		got, memory = Derive(facts, memory)
		if len(got.Problems) != want {
			t.Errorf("got %v, want %d problems", got.Problems, want)
		}
	}
}

// eachFinding returns a finding of each kind for each destination, in each severity that the kind allows.
func eachFinding(places ...core.Destination) (all []Finding) {
	for _, k := range kinds {
		for _, at := range places {
			f := Finding{Kind: k.name, Endpoint: at.Endpoint, Subscription: at.Name, Messages: InDeadLetters, Since: time.Unix(1, 0)}
			all = append(all, f)
			if !k.critical {
				f.Critical = true
				all = append(all, f)
			}
		}
	}
	return all
}

func TestEveryPairOfCauses(t *testing.T) {
	findings := eachFinding(core.Destination{}, core.Destination{Endpoint: "a"}, core.Destination{Endpoint: "b"},
		core.Destination{Endpoint: "a", Name: "orders"}, core.Destination{Endpoint: "a", Name: "mail"})
	for _, cause := range findings {
		for _, other := range findings {
			got, _ := Derive(Facts{Now: time.Now(), Findings: []Finding{cause, other}}, Memory{})
			if len(got.Causes) == 0 {
				t.Fatalf("%+v and %+v hide each other", cause, other)
			}
			if len(got.Causes) == 2 || got.Causes[0].identity() != cause.identity() || cause.identity() == other.identity() {
				continue
			}
			if other.critical() && !cause.critical() {
				t.Errorf("the warning %+v hides the critical %+v", cause, other)
			}
			// These findings do not set HoldsUp, so only a journal problem may hide a finding about another destination.
			isJournal := cause.place() == core.Destination{} && other.Subscription == "" || cause.Kind == Journal && kindOf(other.Kind).serviceWide
			if cause.place() != other.place() && !isJournal {
				t.Errorf("%+v hides %+v, which it does not hold up", cause, other)
			}
		}
	}
}

func TestPluginThatIsUpAgainHidesNothing(t *testing.T) {
	restarted := Finding{Kind: Plugin, Endpoint: "a", Cause: PluginCrashing, Count: 2}
	for _, other := range eachFinding(core.Destination{Endpoint: "a"}) {
		if restarted.explains(&other) {
			t.Errorf("the restarted plugin hides %+v", other)
		}
	}
}

func TestStalledDestinationIsCriticalBesideAnotherThatOnlyFails(t *testing.T) {
	full := stall.Wait{Place: stall.Place{Endpoint: "a", Destination: "full"}, For: stall.Destination, Err: &core.Fault{Code: core.FaultExhausted}}
	got, _ := deriveUntilStalled(&Facts{
		Now: time.Now(), Findings: []Finding{{Kind: Destination, Endpoint: "a", Destination: "gone", Cause: "missing"}},
	}, full)
	if p := got.Problems; len(p) != 2 || p[0].Destination != "full" || !p[0].Critical || p[1].Critical {
		t.Errorf("got %+v", p)
	}
}

func TestStallWithoutAnErrorNamesTheLink(t *testing.T) {
	for _, awaited := range []string{stall.Broker, stall.Destination} {
		got, _ := deriveUntilStalled(&Facts{Now: time.Now()}, stall.Wait{Place: stall.Place{Endpoint: "a", Destination: "next"}, For: awaited})
		if p := got.Problems; len(p) != 1 || !strings.Contains(p[0].Advice, "network link") {
			t.Errorf("a stall at the %s is described as %+v", awaited, p)
		}
	}
}

func TestLockIsTheCauseOfAFailingJournal(t *testing.T) {
	if got := causesOf([]Finding{{Kind: Journal}, {Kind: JournalStalled}, {Kind: Lock}}); len(got) != 1 || got[0].Kind != Lock {
		t.Errorf("got %v", got)
	}
}

func TestFailingJournalHidesItsStaleCounts(t *testing.T) {
	causes := causesOf([]Finding{{Kind: DeadLetters, Endpoint: "a", Subscription: "orders"}, {Kind: Parked}, {Kind: Journal}})
	if len(causes) != 1 || causes[0].Kind != Journal {
		t.Errorf("got %+v, want only the journal", causes)
	}
}

func TestFailingJournalWarnsOfDroppedMessages(t *testing.T) {
	p := List([]Report{{Findings: []Finding{JournalFailure(errors.New("full"))}}})[0]
	if !strings.Contains(p.Impact, "may drop new ones") {
		t.Errorf("got %+v", p)
	}
}

func TestNoAdvicePausesASourceThatDropsMessages(t *testing.T) {
	for _, k := range kinds {
		keeps := Finding{Kind: k.name, Subscription: "orders"}
		drops := keeps
		drops.DropsOverflow = true
		p := List([]Report{{Findings: []Finding{keeps}}, {Findings: []Finding{drops}}})[0]
		if strings.Contains(p.Advice, "longshore pause") {
			t.Errorf("%s advises: %s", k.name, p.Advice)
		}
	}
}

func TestStoppedSubscriptionSaysWhetherItsSourceDropsMessages(t *testing.T) {
	for _, f := range []Finding{
		{Kind: Paused},
		{Kind: CircuitOpen},
		{Kind: HandlersFailing, Waiting: "orders"}, // this finding hides that of an open circuit
		{Kind: HandlersFailing, Waiting: "orders", Cause: "one message"},
		{Kind: Blocked},
		{Kind: HandlerSlow, Count: 2},
	} {
		for _, drops := range []bool{false, true} {
			f.DropsOverflow = drops
			if p := List([]Report{{Findings: []Finding{f}}})[0]; strings.Contains(p.Impact, "drops new messages") != drops {
				t.Errorf("%+v has the impact: %s", f, p.Impact)
			}
		}
	}
}

func TestCorruptJournalIsNotCalledHarmless(t *testing.T) {
	p := List([]Report{{Findings: []Finding{JournalFailure(Explain(errors.New("malformed"), Corrupt, ""))}}})[0]
	if strings.Contains(p.Impact, "are safe") || !strings.HasPrefix(p.Advice, "Stop the service") {
		t.Errorf("got %+v", p)
	}
}

func manyFindings(text string) (all []Finding) {
	for i := range 50 {
		all = append(all, Finding{Kind: SubscriptionDown, Endpoint: text, Subscription: strconv.Itoa(i) + text, Error: text, Since: time.Now()})
	}
	return all
}

func TestSharedFindingsAreSmallAndSayHowManyAreLeftOut(t *testing.T) {
	for _, text := range []string{"short", strings.Repeat("x", 5000), strings.Repeat("<", 5000)} {
		encoded := Encode(manyFindings(text), News{Pending: make([]Pending, 100)})
		r := Decode("b", encoded)
		if len(encoded) > MaxBytes || len(r.Findings) == 0 || len(r.Findings)+r.Omitted != 50 {
			t.Fatalf("got %d bytes, %d findings and %d omitted", len(encoded), len(r.Findings), r.Omitted)
		}
		list := List([]Report{r})
		if got, want := list[len(list)-1].Headline, strconv.Itoa(r.Omitted)+" more problems are not listed"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if got := Encode([]Finding{{Kind: DeadLetters}}, News{}); got != nil {
		t.Errorf("shared %s, which every replica finds by itself", got)
	}
}

func TestLongListEndsWithACount(t *testing.T) {
	list := List([]Report{{Findings: manyFindings("e")}})
	if got := list[len(list)-1].Headline; len(list) != maxProblems || got != "31 more problems are not listed" {
		t.Errorf("got %d problems, and the last is %q", len(list), got)
	}
}

func TestKindOfANewerReleaseIsListed(t *testing.T) {
	list := List([]Report{Decode("b", []byte(`{"findings":[{"kind":"quota","critical":true,"new_field":1}]}`))})
	if len(list) != 1 || !list[0].Critical || !strings.Contains(list[0].Headline, "quota") || list[0].Replicas[0] != "b" {
		t.Errorf("got %+v", list)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(Encode(manyFindings("e"), News{}))
	f.Add([]byte(`{"findings":[{"kind":"handlers_failing","count":-1,"total":0},{"kind":"blocked","detail":"é"}],"omitted":-3}`))
	f.Fuzz(func(t *testing.T, encoded []byte) {
		for _, p := range List([]Report{Decode("b", encoded)}) {
			if text := p.Headline + p.Impact + p.Advice + p.Error; !utf8.ValidString(text) || strings.ContainsAny(text, "\n\x1b") {
				t.Errorf("described as %q", text)
			}
		}
	})
}

func TestManyProblemsOfOneKindDoNotHideAnother(t *testing.T) {
	all := []Finding{{Kind: SourceChanged}}
	for i := range 2 * maxProblems {
		all = append(all, Finding{Kind: HandlersFailing, Subscription: strconv.Itoa(i)})
	}
	list := List([]Report{{Findings: all}})
	if len(list) != maxProblems+1 || list[maxProblems-1].Kind != string(SourceChanged) {
		t.Errorf("got %+v, want a shortened list with the changed source", list)
	}
}

// SPDX-License-Identifier: Apache-2.0

package diagnosis

import (
	"errors"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
)

func TestEveryKindHasBoundedWording(t *testing.T) {
	long := strings.Repeat("é\n", 10_000)
	for _, k := range kinds {
		f := Finding{Kind: k.name, Endpoint: long, Subscription: long, Error: long, HoldsUp: []core.Destination{{Name: long}}}
		p := List([]Report{{Findings: Causes([]Finding{f})}})[0]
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
	causes := Causes([]Finding{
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

func TestStallIsNotListedJustAfterItsCauseHasEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var o Onsets
		effect := Finding{Kind: JournalStalled}
		o.Lasting([]Finding{{Kind: Journal}, effect})
		for _, want := range []int{0, 1} {
			time.Sleep(recovery / 2)
			if got := o.Lasting([]Finding{effect}); len(got) != want {
				t.Errorf("got %v, want %d findings", got, want)
			}
		}
	})
}

func TestLockIsTheCauseOfAFailingJournal(t *testing.T) {
	if got := Causes([]Finding{{Kind: Journal}, {Kind: JournalStalled}, {Kind: Lock}}); len(got) != 1 || got[0].Kind != Lock {
		t.Errorf("got %v", got)
	}
}

func TestFailingJournalHidesItsStaleCounts(t *testing.T) {
	causes := Causes([]Finding{{Kind: DeadLetters, Endpoint: "a", Subscription: "orders"}, {Kind: Parked}, {Kind: Journal}})
	if len(causes) != 1 || causes[0].Kind != Journal {
		t.Errorf("got %+v, want only the journal", causes)
	}
}

func TestCorruptJournalIsNotCalledHarmless(t *testing.T) {
	p := List([]Report{{Findings: []Finding{JournalFailure(Explain(errors.New("malformed"), Corrupt, ""))}}})[0]
	if strings.Contains(p.Impact, "Nothing is lost") || !strings.HasPrefix(p.Advice, "Stop the service") {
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
		encoded := Encode(manyFindings(text))
		r := Decode("b", encoded)
		if len(encoded) > MaxBytes || len(r.Findings) == 0 || len(r.Findings)+r.Omitted != 50 {
			t.Fatalf("got %d bytes, %d findings and %d omitted", len(encoded), len(r.Findings), r.Omitted)
		}
		list := List([]Report{r})
		if got, want := list[len(list)-1].Headline, strconv.Itoa(r.Omitted)+" more problems are not listed"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if got := Encode([]Finding{{Kind: DeadLetters}}); got != nil {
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
	f.Add(Encode(manyFindings("e")))
	f.Add([]byte(`{"findings":[{"kind":"handlers_failing","count":-1,"total":0},{"kind":"blocked","detail":"é"}],"omitted":-3}`))
	f.Fuzz(func(t *testing.T, encoded []byte) {
		for _, p := range List([]Report{Decode("b", encoded)}) {
			if text := p.Headline + p.Impact + p.Advice + p.Error; !utf8.ValidString(text) || strings.ContainsAny(text, "\n\x1b") {
				t.Errorf("described as %q", text)
			}
		}
	})
}

// SPDX-License-Identifier: Apache-2.0

package fate_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/testkit/outcometable"
)

// checkFitsScreen checks that a summary fits on one screen and still has its essential sections.
func checkFitsScreen(t interface{ Errorf(string, ...any) }, summary string) {
	if n := strings.Count(summary, "\n"); n > 25 {
		t.Errorf("got %d lines, want at most 25:\n%s", n, summary)
	}
	for line := range strings.SplitSeq(summary, "\n") {
		if n := utf8.RuneCountInString(line) + strings.Count(line, "港"); n > 100 {
			t.Errorf("got %d columns, want at most 100: %s", n, line)
		}
	}
	for _, want := range []string{"Transport", "Retries", "success", "On a crash"} {
		if !strings.Contains(summary, "\n  "+want) {
			t.Errorf("summary lacks %q:\n%s", want, summary)
		}
	}
}

func TestSummaryFitsAndEscapesAnyName(t *testing.T) {
	for _, name := range []string{strings.Repeat("x", 500), strings.Repeat("港", 500), "a\x1b[2J\nb"} {
		to := fate.Route{To: core.Destination{Endpoint: name, Name: name}, State: fate.RouteOpen, Caps: outcometable.DefaultPublishing()}
		d := fate.Declared{Forward: to}
		for i := range 40 {
			d.Errors = append(d.Errors, fate.ErrorClass{Match: fmt.Sprint(name, i)})
		}
		table := fate.Explain(fate.Policy{MaxAttempts: 3, DeadLetter: true}, []core.Capabilities{{Address: name}}, to, to, d)
		table.Endpoint, table.Subscription = name, name
		summary := table.Summary()
		checkFitsScreen(t, summary)
		if !strings.Contains(summary, "more not shown") {
			t.Errorf("summary does not report the omitted rows:\n%s", summary)
		}
		if strings.Contains(summary+table.String()+table.Markdown(), "\x1b") {
			t.Errorf("%q is printed unescaped", name)
		}
	}
}

func TestSummaryNamesTheRetryMechanism(t *testing.T) {
	nack := core.Capabilities{Ack: core.AckSingle, Requeue: core.RequeueNow}
	counting := nack
	counting.Counts = core.CountNative
	limit := fate.Policy{MaxAttempts: 3}
	for _, tt := range []struct {
		source core.Capabilities
		policy fate.Policy
		want   string
	}{
		{core.Capabilities{}, limit, "republished copies, because the transport has no nack; the host counts attempts"},
		{nack, limit, "republished copies, because the transport does not count redeliveries; the host counts attempts"},
		{nack, fate.Policy{Backoff: true}, "republished copies, because the transport cannot delay a nack that long; the host counts attempts"},
		{nack, fate.Policy{}, "native nacks, because the transport can requeue; attempts are not counted"},
		{counting, limit, "native nacks, because the transport can requeue; the transport counts attempts"},
		{counting, fate.Policy{MaxAttempts: 1}, "none, because the attempt limit is 1"},
		{counting, fate.Policy{DeadLetter: true}, "none, because a dead-letter destination is set without an attempt limit"},
		{core.Capabilities{}, fate.Policy{}, "none, because the transport has no nack and no retry policy is set"},
		{outcometable.Kinds()["T"], fate.Policy{}, "redelivery after the ack timeout, because the transport has no nack; attempts are not counted"},
	} {
		tt.source.Address = "own"
		table := fate.Explain(tt.policy, []core.Capabilities{tt.source}, open, open, fate.Declared{LongestBackoff: time.Second})
		if got := table.Profiles[0].Overview.Retries; got != tt.want {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}

func TestCrashGuarantees(t *testing.T) {
	const all = "in-flight retry-waiting retry-sent dead-letter output"
	session := core.Capabilities{Ack: core.AckSingle, Address: "own", Unsettled: core.UnsettledOnResume}
	clean := core.Capabilities{Ack: core.AckSingle, Address: "own"}
	noAcks := core.Capabilities{Address: "own"}
	queue := core.Capabilities{Ack: core.AckSingle, Requeue: core.RequeueDelayed, Counts: core.CountNative, Unsettled: core.UnsettledOnDisconnect, Durable: true}
	stored := outcometable.DefaultPublishing()
	memory := core.Publishing{Confirms: core.ConfirmQueued, Retains: core.RetainProcess}
	for _, tt := range []struct {
		name             string
		source           core.Capabilities
		copies           core.Publishing
		journal          bool
		crash            core.Party
		lost, duplicated string
		text             string // expected in the description of a host crash
	}{
		{"persistent session", session, stored, false, core.PartyHost, "retry-waiting", "in-flight retry-sent dead-letter output", "Waiting retries are LOST without a journal."},
		{"persistent session, journal", session, stored, true, core.PartyHost, "", all, "Waiting retries survive in the journal."},
		{"persistent session, plugin crash", session, stored, false, core.PartySourcePlugin, "", "in-flight retry-sent dead-letter output", "Unacked messages are redelivered"},
		{"persistent session, broker crash", session, stored, false, core.PartySourceBroker, "in-flight retry-sent", "retry-sent", "duplicates are possible"},
		{"clean session, journal", clean, stored, true, core.PartyHost, "in-flight retry-sent", "retry-sent", "Retries already sent can be LOST."},
		{"loopback", noAcks, memory, false, core.PartyHost, "in-flight retry-waiting retry-sent", "", "In-flight messages are LOST."},
		{"loopback, journal", noAcks, memory, true, core.PartyHost, "in-flight", "retry-sent", "Retries can be duplicated."},
		{"no acks, target crash", noAcks, stored, false, core.PartyTargetPlugin, "in-flight retry-sent dead-letter output", "", "In-flight messages are LOST."},
		{"no acks, journal, target crash", noAcks, memory, true, core.PartyTargetPlugin, "in-flight", "retry-sent dead-letter output", "In-flight messages are LOST."},
		{"native nacks", queue, stored, false, core.PartyHost, "", "in-flight dead-letter output", "Waiting retries survive."},
	} {
		t.Run(tt.name, func(t *testing.T) {
			own := fate.Route{To: core.Destination{Name: "own"}, State: fate.RouteOpen, Caps: tt.copies, Own: true, Restarts: true}
			profile := fate.Explain(fate.Policy{MaxAttempts: 3, Backoff: true, DeadLetter: true}, []core.Capabilities{tt.source},
				own, open, fate.Declared{LongestBackoff: time.Second, Journal: tt.journal, Forward: open}).Profiles[0]
			var lost, duplicated []string
			for _, g := range profile.Guarantees {
				if g.Crash == tt.crash && g.MayLose {
					lost = append(lost, string(g.Stage))
				}
				if g.Crash == tt.crash && g.MayDuplicate {
					duplicated = append(duplicated, string(g.Stage))
				}
			}
			if got := strings.Join(lost, " "); got != tt.lost {
				t.Errorf("may lose %q, want %q", got, tt.lost)
			}
			if got := strings.Join(duplicated, " "); got != tt.duplicated {
				t.Errorf("may duplicate %q, want %q", got, tt.duplicated)
			}
			if got := profile.Overview.Crash; !strings.Contains(got, tt.text) {
				t.Errorf("got %q, want it to contain %q", got, tt.text)
			}
		})
	}
}

func TestExplainSaysWhereRetriesWait(t *testing.T) {
	for _, tt := range []struct {
		name    string
		d       fate.Declared
		retains core.Retention
		want    string
		resent  bool // a plugin crash can duplicate a retry
	}{
		{"no journal", fate.Declared{}, core.RetainTransport, "publishes them early at the drain limit. Add one with journal: {path: FILE}", false},
		{"no journal, loopback", fate.Declared{}, core.RetainProcess, "Shutdown loses waiting retries", false},
		{"no journal, broadcast", fate.Declared{}, core.RetainNothing, "loses them at the drain limit", false},
		{"journal", fate.Declared{Journal: true}, core.RetainTransport, "parked and tried again", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			to := open
			to.Caps.Retains = tt.retains
			profile := fate.Explain(fate.Policy{MaxAttempts: 3}, []core.Capabilities{{Address: "own"}}, to, fate.Route{}, tt.d).Profiles[0]
			if got := profile.Overview.Journal; !strings.Contains(got, tt.want) {
				t.Errorf("got %q, want it to contain %q", got, tt.want)
			}
			resent := false
			for _, g := range profile.Guarantees {
				resent = resent || g.Crash == core.PartyTargetPlugin && g.Stage == core.StageRetrySent && g.MayDuplicate
			}
			if resent != tt.resent {
				t.Errorf("a plugin crash may duplicate a retry: got %v, want %v", resent, tt.resent)
			}
		})
	}
}

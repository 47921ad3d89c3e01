// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/admin"
	"github.com/longshore-go/longshore/internal/text/term"
)

// maxNoticeText leaves room for a notice that names ten subscriptions.
const maxNoticeText = 4 * maxStatusText

// writeVerdict writes whether the service is ready, its problems and its notices.
func (a *App) writeVerdict(text *strings.Builder, s admin.Status) {
	verdict, style := "Ready", a.Style.Green
	if !s.Ready {
		verdict, style = "Not ready", a.Style.Red
	}
	switch n := len(s.Problems); n {
	case 0:
		fmt.Fprintln(text, style(verdict))
	case 1:
		fmt.Fprintln(text, a.Style.Red(verdict+", with 1 problem"))
	default:
		fmt.Fprintln(text, a.Style.Red(fmt.Sprintf("%s, with %d problems", verdict, n)))
	}
	for _, p := range s.Problems {
		a.writeProblem(text, p, s.Replicas)
	}
	if len(s.Problems) > 0 && len(s.Notices) > 0 {
		text.WriteString("\n")
	}
	for _, n := range s.Notices {
		fmt.Fprintln(text, term.Escape(n.Text, maxNoticeText))
	}
}

func (a *App) writeProblem(text *strings.Builder, p host.Problem, replicas []host.Replica) {
	severity := "Warning"
	if p.Critical {
		severity = "Critical"
	}
	fmt.Fprintf(text, "\n%s\n", a.Style.Bold(severity+": "+escapeStatusText(p.Headline)))
	field := func(name, value string) {
		if value != "" {
			fmt.Fprintf(text, "  %s:\t%s\n", name, value)
		}
	}
	field("Since", fmt.Sprintf("%s (%v ago)", p.Since.UTC().Format(time.RFC3339), age(p.Since)))
	field("Impact", escapeStatusText(p.Impact))
	field("What to do", escapeStatusText(p.Advice))
	var names []string
	for _, name := range p.Replicas {
		self := slices.ContainsFunc(replicas, func(r host.Replica) bool { return r.Self && r.Name == name })
		names = append(names, replicaName(name, self))
	}
	field("Replicas", strings.Join(names, ", "))
	field("Messages", a.listCommand(p))
	field("Error", escapeStatusText(p.Error))
}

// listCommand returns the command that lists the stored messages of a problem, if it has any.
func (a *App) listCommand(p host.Problem) string {
	flag := func(name, value string) string {
		if value == "" {
			return ""
		}
		return " --" + name + " " + term.ShellQuote(value)
	}
	endpoint, subscription := flag("endpoint", p.Endpoint), flag("subscription", p.Subscription)
	// Prefer --subscription. For retries, --endpoint matches the destination's endpoint, which may differ.
	retryFilter := cmp.Or(subscription, endpoint)
	list := " list" + a.journalPlaceholder()
	switch p.Messages {
	case "retries":
		return "longshore retries" + list + retryFilter
	case "parked":
		return "longshore retries" + list + " --state parked" + retryFilter
	case "outbox":
		return "longshore retries" + list + " --outbox" + endpoint + flag("destination", p.Destination)
	case "scheduled":
		return "longshore scheduled" + list + endpoint
	case "dead_letters":
		return "longshore dlq" + list + endpoint + subscription
	}
	return ""
}

// subscriptionState returns the state to print: "failing" or "blocked" if an open subscription has a problem.
func subscriptionState(s host.SubscriptionHealth) string {
	switch {
	case s.Problem == "" || s.State != host.SubscriptionOpen && s.State != host.SubscriptionCaughtUp:
		return escapeStatusText(s.State)
	case s.Problem == "handlers_failing":
		return "failing"
	}
	return "blocked"
}

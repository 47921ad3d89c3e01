// SPDX-License-Identifier: Apache-2.0

package retries

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/internal/text/term"
)

const (
	shownGroups  = 20
	patternLimit = 100
)

// Text formats the page as a table, followed by the groups of all matching letters.
func (p LetterPage) Text() string {
	if len(p.Letters) == 0 {
		return "No dead letters found.\n"
	}
	var b strings.Builder
	hasTypes := slices.ContainsFunc(p.Letters, func(l LetterSummary) bool { return l.Type != "" })
	hasKeys := slices.ContainsFunc(p.Letters, func(l LetterSummary) bool { return l.keyCell() != "" })
	b.WriteString("ID\tSTORED\tSUBSCRIPTION\t" + cellIf(hasTypes, "TYPE") + cellIf(hasKeys, "KEY") + "ATTEMPTS\tERROR\tPAYLOAD\n")
	for _, l := range p.Letters {
		fmt.Fprintf(&b, "%s\t%s\t%s\t", l.ID, l.Time.Format(time.RFC3339), sourceCell(l.Endpoint, l.Subscription))
		b.WriteString(cellIf(hasTypes, term.Escape(l.Type, patternLimit)) + cellIf(hasKeys, l.keyCell()))
		fmt.Fprintf(&b, "%d\t%s\t%s\n", l.Attempts, term.Escape(l.Error, cellLimit), l.preview)
	}
	if p.NextAfter != "" {
		fmt.Fprintf(&b, "%s match. Continue with --after %s.\n", DeadLetters.Count(p.Total), p.NextAfter)
	}
	return align(b.String()) + "\n" + p.Matches.Text()
}

// Text formats the largest groups as a table.
func (m Matches) Text() string {
	if m.Total == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("GROUP\tCOUNT\tSUBSCRIPTION\tERROR\n")
	for _, g := range m.Groups[:min(len(m.Groups), shownGroups)] {
		fmt.Fprintf(&b, "%s\t%d\t%s\t%s\n", g.ID, g.Count, sourceCell(g.Endpoint, g.Subscription), term.Escape(g.Pattern, patternLimit))
	}
	if len(m.Groups) > shownGroups {
		fmt.Fprintf(&b, "Use --output json for all %d groups.\n", len(m.Groups))
	}
	return align(b.String())
}

// Text formats the dead letter with one field on each line.
func (l Letter) Text() string {
	var b detailBuilder
	b.add("ID", l.ID)
	b.add("Message ID", l.MessageID)
	b.add("Stored", l.Time.Format(time.RFC3339))
	b.add("Subscription", core.Destination{Endpoint: l.Endpoint, Name: l.Subscription})
	b.add("Name", l.Name)
	if l.Origin != "" {
		b.add("Origin", l.Origin)
	}
	if l.Type != "" {
		b.add("Type", l.Type)
	}
	if l.Key != nil {
		b.add("Key", string(l.Key.Raw))
	}
	if l.HeldKey != nil {
		b.add("Holds key", string(l.HeldKey.Raw))
		b.add("Held messages", fmt.Sprintf("%d (later messages of the key wait until this one is replayed or deleted)", l.Held))
	}
	b.add("Error", l.Error)
	b.add("Group", l.Group)
	b.add("Attempts", l.Attempts)
	b.addHistory(l.History)
	if l.Replay != "" {
		b.add("Pending in replay", l.Replay)
	}
	for line := range strings.Lines(l.Stack) {
		b.add("Stack", strings.TrimSpace(line))
	}
	b.addContent(l.Content, "Header", "Payload")
	if l.Original != nil {
		b.add("Edited", l.Edited.UTC().Format(time.RFC3339))
		b.addContent(l.Original.Content, "Original header", "Original payload")
	}
	return align(b.String())
}

// Text formats each replay, with the reason if it waits or has stopped.
func (r Replays) Text(now time.Time) string {
	var b strings.Builder
	for _, p := range r.Replays {
		state := string(p.State)
		if p.State == dlq.ReplayRunning && !r.Running {
			state = "waiting for the service to start"
		}
		fmt.Fprintf(&b, "Replay %s to %s: %d succeeded, %d failed, %d pending (%s)\n",
			p.ID, sourceCell(cmp.Or(p.ToEndpoint, p.Endpoint), cmp.Or(p.ToSubscription, p.Subscription)), p.Succeeded, p.Failed, p.Pending, state)
		if p.Waiting > 0 {
			fmt.Fprintf(&b, "  %d waiting for a retry; the first is due at %s (%s) and failed with: %s\n",
				p.Waiting, p.Due.UTC().Format(time.RFC3339), relativeTime(p.Due, now), term.Escape(p.Error, valueLimit))
		}
		if p.Reason != "" {
			fmt.Fprintf(&b, "  %s\n", term.Escape(p.Reason, valueLimit))
		}
	}
	return b.String()
}

func (f letterFacts) keyCell() string {
	switch {
	case f.HeldKey != nil:
		return term.Escape(string(f.HeldKey.Raw), cellLimit) + " (held)"
	case f.Key != nil:
		return term.Escape(string(f.Key.Raw), cellLimit)
	}
	return ""
}

// cellIf formats text as a table cell, or returns "" if its optional column is hidden.
func cellIf(shown bool, text string) string {
	if !shown {
		return ""
	}
	return cmp.Or(text, "-") + "\t"
}

func sourceCell(endpoint, subscription string) string {
	return term.Escape(subscription, cellLimit) + "@" + term.Escape(endpoint, cellLimit)
}

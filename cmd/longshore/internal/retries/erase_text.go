// SPDX-License-Identifier: Apache-2.0

package retries

import (
	"fmt"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/host/erase"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/text/term"
)

// shownErased is the maximum number of messages that the text output of erase lists.
const shownErased = 200

// EraseList formats the messages that an erasure has listed.
func EraseList(r erase.Report) string {
	if len(r.Listed) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("KIND\tID\tSUBSCRIPTION OR TOPIC\tFOUND IN\n")
	for _, m := range r.Listed[:min(len(r.Listed), shownErased)] {
		found := m.Field
		if m.Excerpt != "" {
			found += ": " + term.Escape(m.Excerpt, patternLimit)
		}
		fmt.Fprintf(&b, "%s\t%s\t%s\t%s\n", m.Kind, term.ShellQuote(m.ID), sourceCell(m.Endpoint, m.Name), found)
	}
	if len(r.Listed) > shownErased {
		fmt.Fprintf(&b, "Use --output json for all %d messages.\n", len(r.Listed))
	}
	return align(b.String())
}

// ErasePreview formats the messages that erase would delete, and those that it cannot reach.
func ErasePreview(r erase.Report) string { return EraseList(r) + reachText(r) }

// Erasable counts the listed messages that an erasure would delete.
func Erasable(r erase.Report) (n int) {
	for _, m := range r.Listed {
		if !m.Kept {
			n++
		}
	}
	return n
}

func reachText(r erase.Report) string {
	var b strings.Builder
	b.WriteString(gapsText(r.Gaps) + listLine("Looked in", r.Searched...))
	for _, place := range r.Elsewhere {
		b.WriteString(listLine("Messages may remain in", place))
	}
	for _, service := range r.SkippedServices {
		name := term.ShellQuote(service)
		fmt.Fprintf(&b, "Skipped the journal of service %s in this database. To erase there too, use --service %[1]s.\n", name)
	}
	return b.String()
}

// EraseResult formats what an erasure has done.
func (s *Store) EraseResult(r erase.Report) string {
	text := "Deleted " + Messages.Count(r.Deleted) + ".\n" + reachText(r)
	if slices.ContainsFunc(r.Searched, func(place string) bool { return strings.HasPrefix(place, "queue ") }) {
		text += "A queue shows only unacked messages. If its broker retains acked ones, those remain.\n"
	}
	if s.Replicated != nil {
		text += "PostgreSQL keeps deleted rows in its files until it reuses their space, and in its WAL.\n"
	}
	return text
}

func gapsText(gaps []erase.Gap) string {
	if len(gaps) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("Out of reach:\n")
	for _, g := range gaps {
		b.WriteString("  ")
		if g.Count > 0 {
			b.WriteString(gapMessages(g) + ": ")
		}
		b.WriteString(term.Escape(g.Advice, valueLimit) + ".\n")
	}
	return b.String()
}

// erasedNouns has the word for each kind of message.
var erasedNouns = map[stored.Kind]Noun{
	stored.KindOutbox: "outbox messages", stored.KindScheduled: Scheduled, stored.KindRetry: Retries, stored.KindDeadLetter: "dead letters",
	stored.KindQueued: QueuedMessages,
}

// gapMessages returns a phrase such as "2 retries (17, 18)".
func gapMessages(g erase.Gap) string {
	var ids []string
	for _, id := range g.IDs {
		ids = append(ids, term.ShellQuote(id))
	}
	if g.Count > len(ids) {
		ids = append(ids, "...")
	}
	return fmt.Sprintf("%s (%s)", erasedNouns[stored.Kind(g.Kind)].Count(g.Count), strings.Join(ids, ", "))
}

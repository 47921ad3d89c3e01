// SPDX-License-Identifier: Apache-2.0

package retries

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/app/letterfile"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/text/term"
)

// Character limits for one value in a list and in a detail view. JSON output is never
// truncated.
const (
	cellLimit  = 40
	valueLimit = 4096
)

func orphanedNote(missing string, noun Noun) string {
	return fmt.Sprintf("not in the service file; add the %s again, or move or cancel its %s", missing, noun)
}

// nextPageText returns the hint for the next page. It has no final period, which a user might copy with the ID.
func nextPageText(noun Noun, after string) string {
	if after == "" {
		return ""
	}
	return fmt.Sprintf("More %s match. Continue with --after %s\n", noun, term.ShellQuote(after))
}

// Text formats the failing handlers, then the page as a table, followed by the held keys, the
// journal's totals, the outbox and the queues.
func (p Page) Text(now time.Time) string {
	return failingText(p.Failing) + p.storedText(now) + queuedSection(p.Queued, now)
}

func (p Page) storedText(now time.Time) string {
	if len(p.Totals) == 0 && len(p.LocalTotals) == 0 && len(p.Retries) == 0 {
		if len(p.Outbox) > 0 || p.Scheduled > 0 {
			return "No retries are stored in the journal.\n" + leftOutText(p.leftOut) + align(outboxText(p.Outbox))
		}
		return "The journal is empty.\n"
	}
	var b strings.Builder
	var keyTitle string
	if slices.ContainsFunc(p.Retries, func(s Summary) bool { return s.Key != nil }) {
		keyTitle = "KEY\t"
	}
	if len(p.Retries) == 0 {
		fmt.Fprintf(&b, "No %s match in the journal.\n", p.noun)
	} else {
		b.WriteString("ID\tSTATE\tKIND\tDUE\tATTEMPT\tENDPOINT\tNAME\t" + keyTitle + "PAYLOAD\n")
	}
	for _, s := range p.Retries {
		fmt.Fprintf(&b, "%s\t%s\t%s\t%s\t%d\t%s\t%s\t", term.ShellQuote(s.ID), s.State, s.Kind, s.dueIn(now), s.Attempt,
			s.endpointCell(), term.Escape(s.Name, cellLimit))
		if keyTitle != "" {
			b.WriteString(term.Escape(string(cmp.Or(s.Key, &letterfile.Bytes{}).Raw), cellLimit) + "\t")
		}
		b.WriteString(s.preview + s.publishesNote() + "\n")
	}
	b.WriteString(nextPageText(p.noun, p.NextAfter) + leftOutText(p.leftOut))
	b.WriteString(heldKeysText(p.HeldKeys, now) + "\n")
	for _, t := range p.Totals {
		fmt.Fprintf(&b, "Total for %s: %d waiting, %d parked", term.Escape(t.Endpoint, valueLimit), t.Waiting, t.Parked)
		if t.Orphaned {
			b.WriteString(" (" + orphanedNote("endpoint", Retries) + ")")
		}
		b.WriteString("\n")
	}
	for _, t := range p.LocalTotals {
		b.WriteString(t.text())
	}
	b.WriteString(outboxText(p.Outbox))
	return align(b.String())
}

// Text formats the message with one field on each line.
func (d Detail) Text(now time.Time) string {
	var b detailBuilder
	b.addID(d.ID)
	b.add("Message ID", d.MessageID)
	b.add("State", d.State)
	b.add("Kind", d.Kind)
	switch {
	case d.State == journal.StateHeld:
		b.add("Due", "after the earlier messages of its key")
	case d.Awaits == stored.SpoolName:
		b.add("Due", "once the handler has had the earlier messages")
	case d.Awaits != "":
		b.add("Due", "once "+d.Awaits+" accepts publishes")
	default:
		b.add("Due", d.dueAt(now))
	}
	switch queue, id := stored.ParseQueuedID(d.ID); {
	case id != "":
		b.add("Queue", queue)
		b.add("Attempts", d.Attempt)
		if d.Error != "" {
			b.add("Last error", d.Error)
		}
	case d.local:
		d.addLocal(&b)
	default:
		d.addCopy(&b)
	}
	b.addHistory(d.History)
	b.addContent(d.Content, "Header", "Payload")
	for _, p := range d.Publishes {
		b.add("Publish to", core.Destination{Endpoint: p.Endpoint, Name: p.Name})
		if !p.Due.IsZero() {
			b.add("Publish due", p.Due.Format(time.RFC3339))
		}
		b.addContent(*p.Content, "Publish header", "Publish payload")
	}
	return align(b.String())
}

func (d Detail) addLocal(b *detailBuilder) {
	b.add("Subscription", core.Destination{Endpoint: d.From, Name: d.Subscription})
	if d.Orphaned {
		b.add("Orphaned", d.Subscription+" is "+orphanedNote("subscription", Retries))
	}
	b.add("Name", d.Name)
	if d.Key != nil {
		b.add("Key", string(d.Key.Raw))
	}
	b.add("Failed attempts", d.Attempt)
	if d.Error != "" {
		b.add("Last error", d.Error)
	}
}

func (d Detail) addCopy(b *detailBuilder) {
	if d.Subscription != "" {
		b.add("From", core.Destination{Endpoint: d.From, Name: d.Subscription})
		b.add("Failed attempt", d.Attempt)
	}
	b.add("To", core.Destination{Endpoint: d.Endpoint, Name: d.Name})
	if d.Orphaned {
		b.add("Orphaned", d.Endpoint+" is "+orphanedNote("endpoint", Messages))
	}
	if d.Failures > 0 || d.Kind == kindDamaged {
		b.add("Publish failures", d.Failures)
		b.add("Last error", d.Error)
	}
	if n := len(d.History); n > 0 {
		b.add("Handler error", d.History[n-1].Error)
	}
}

// detailBuilder builds a detail view.
type detailBuilder struct{ strings.Builder }

func (b *detailBuilder) add(name string, value any) {
	_, _ = fmt.Fprintf(b, "%s\t%s\n", name, term.Escape(fmt.Sprint(value), valueLimit))
}

// addID adds the ID line. The ID is quoted, so that it can be pasted into a shell.
func (b *detailBuilder) addID(id string) {
	b.WriteString("ID\t" + term.ShellQuote(id) + "\n")
}

func (b *detailBuilder) addHistory(history []dlq.Attempt) {
	for _, a := range history {
		name := fmt.Sprint("Attempt ", a.Number)
		if a.Replay != "" {
			name += " of replay " + a.Replay
		}
		b.add(name, a.Time.Format(time.RFC3339)+" "+a.Error)
	}
}

// publishesNote describes the publishes that are still pending for a handled message, if any.
func (s Summary) publishesNote() string {
	if len(s.Publishes) == 0 {
		return ""
	}
	size := 0
	for _, p := range s.Publishes {
		size += p.Size
	}
	return fmt.Sprintf(" (handled; waits to publish %s of %d bytes)", Messages.Count(len(s.Publishes)), size)
}

func (s Summary) endpointCell() string {
	cell := term.Escape(s.Endpoint, valueLimit)
	if s.Orphaned {
		cell += " (orphaned)"
	}
	return cell
}

func (s Summary) dueAt(now time.Time) string {
	return s.Due.Format(time.RFC3339) + " (" + s.dueIn(now) + ")"
}

func (s Summary) dueIn(now time.Time) string {
	switch {
	case s.Kind == kindDamaged:
		return "never"
	case s.State == journal.StateHeld:
		return "-"
	case s.Awaits != "":
		return "awaits " + term.Escape(s.Awaits, cellLimit)
	}
	return relativeTime(s.Due, now)
}

func relativeTime(t, now time.Time) string {
	switch wait := t.Sub(now).Round(time.Second); {
	case wait > 0:
		return "in " + wait.String()
	case wait < 0:
		return wait.Abs().String() + " ago"
	}
	return "now"
}

// align pads tab-separated columns.
func align(text string) string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	_, _ = w.Write([]byte(text)) // a Builder does not fail
	_ = w.Flush()
	return b.String()
}

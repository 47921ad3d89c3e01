// SPDX-License-Identifier: Apache-2.0

package core

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/internal/text/term"
)

// The size limits that make a summary fit on one terminal screen.
const (
	summaryLines   = 25
	summaryColumns = 100
	labelColumns   = len("On a crash")
	resultColumns  = 42 // maximum width of the "Handler result" column; longer text wraps
)

// essentialRows is the number of result rows, from the top, that have
// priorityEssential. They cover success, a drop, an error below the attempt limit and
// an error at the limit.
const essentialRows = 4

// The priorities of summary entries, lowest first. A summary that is too long drops its
// entries of the lowest priority first.
const (
	priorityBlank = iota
	priorityDetail
	priorityJournal
	priorityWarning
	priorityEssential
	priorityAlways
)

// summaryEntry is a group of lines that is shown or dropped as a whole.
type summaryEntry struct {
	priority int
	lines    []string
}

// Summary returns a plain-English overview of at most 25 lines and 100 columns:
// how retries work, what follows each handler result, and what a host crash can
// lose. A memory budget adds a few lines. It is the default output of "longshore explain".
//
// Capability sets after the first are shown by how they differ from it. If
// entries do not fit, the last line counts them; [Table.String] omits nothing.
func (t Table) Summary() string {
	entries := []summaryEntry{{priorityAlways, wrap(t.summaryTitle(), summaryColumns)}}
	if len(t.Profiles) > 0 {
		first := &t.Profiles[0].Overview
		blank := summaryEntry{priorityBlank, []string{""}}
		entries = append(entries,
			labeledEntry(priorityAlways, "Transport", first.Capabilities),
			labeledEntry(priorityAlways, "Retries", first.Retries), blank)
		entries = append(entries, resultEntries(first.Results)...)
		entries = append(entries, blank, labeledEntry(priorityAlways, "On a crash", first.Crash))
		for _, p := range t.Profiles[1:] {
			entries = append(entries, labeledEntry(priorityEssential, p.Name, p.Overview.describeDifferences(first)))
		}
		if t.Window != "" {
			entries = append(entries, labeledEntry(priorityEssential, "Window", t.Window))
		}
		if first.Outage != "" {
			entries = append(entries, labeledEntry(priorityWarning, "Outage", first.Outage))
		}
		if first.Copies != "" {
			entries = append(entries, labeledEntry(priorityJournal, "Copies", first.Copies))
		}
		if first.Journal != "" {
			entries = append(entries, labeledEntry(priorityJournal, "Journal", first.Journal))
		}
	}
	for _, f := range t.Findings {
		label := "Error"
		if f.Warning {
			label = "Warning"
		}
		entries = append(entries, labeledEntry(priorityWarning, label, f.String()))
	}
	summary := fitScreen(entries)
	if t.Memory != "" { // added after fitScreen, so that this machine-dependent text displaces no other entry
		summary += strings.Join(twoColumns("Memory", labelColumns, t.Memory), "\n") + "\n"
	}
	return summary
}

func (t *Table) summaryTitle() string {
	title := cmp.Or(term.ShortName(t.Subscription), "subscription")
	if t.Endpoint != "" {
		title += " on " + term.ShortName(t.Endpoint)
	}
	var details []string
	if t.Transport != "" {
		details = append(details, term.ShortName(t.Transport))
	}
	if len(t.Profiles) > 0 && t.Profiles[0].Name != "" {
		details = append(details, term.ShortName(t.Profiles[0].Name))
	}
	if len(details) > 0 {
		title += " (" + strings.Join(details, ", ") + ")"
	}
	return title
}

func labeledEntry(priority int, label, text string) summaryEntry {
	return summaryEntry{priority, twoColumns(label, labelColumns, text)}
}

func resultEntries(rows []OverviewRow) []summaryEntry {
	const heading = "Handler result"
	width := len(heading)
	for _, r := range rows {
		width = min(max(width, displayWidth(term.EscapeUnprintable(r.Result))), resultColumns)
	}
	entries := []summaryEntry{{priorityAlways, twoColumns(heading, width, "What happens")}}
	for i, r := range rows {
		priority := priorityDetail
		if i < essentialRows {
			priority = priorityEssential
		}
		entries = append(entries, summaryEntry{priority, twoColumns(r.Result, width, r.formatSteps())})
	}
	return entries
}

func (r OverviewRow) formatSteps() string {
	return cmp.Or(strings.Join(r.Steps, ", "), "done; there is no ack to send")
}

// describeDifferences describes how o differs from base, which the summary has already
// shown.
func (o *Overview) describeDifferences(base *Overview) string {
	acks := slices.ContainsFunc(o.Results, func(r OverviewRow) bool { return slices.Contains(r.Steps, VerdictAck.String()) })
	text := "As above."
	if !acks {
		text = "As above, without acks."
	}
	if o.Retries != base.Retries {
		text += " Retries: " + o.Retries + "."
	}
	for _, r := range o.Results {
		shown := slices.ContainsFunc(base.Results, func(b OverviewRow) bool {
			steps := slices.DeleteFunc(slices.Clone(b.Steps), func(s string) bool { return !acks && s == VerdictAck.String() })
			return b.Result == r.Result && slices.Equal(steps, r.Steps)
		})
		if !shown {
			text += " On " + r.Result + ": " + r.formatSteps() + "."
		}
	}
	if o.Crash != base.Crash {
		text += " On a crash: " + o.Crash
	}
	return text
}

// fitScreen joins the entries, dropping the least important until the rest fit.
func fitScreen(entries []summaryEntry) string {
	for dropped := 0; ; {
		var lines []string
		leastImportant := 0
		for i, e := range entries {
			lines = append(lines, e.lines...)
			if e.priority <= entries[leastImportant].priority {
				leastImportant = i
			}
		}
		if dropped > 0 {
			lines = append(lines, fmt.Sprintf("  (%d more not shown; see the full table with --verbose)", dropped))
		}
		if len(lines) <= summaryLines {
			return strings.Join(lines, "\n") + "\n"
		}
		if entries[leastImportant].priority != priorityBlank {
			dropped++
		}
		entries = slices.Delete(entries, leastImportant, leastImportant+1)
	}
}

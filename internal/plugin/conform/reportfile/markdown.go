// SPDX-License-Identifier: Apache-2.0

package reportfile

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/plugin/conform"
)

// Markdown returns the report as a page: the tested plugin, its failures, its
// unproved cases, its capabilities, and all cases by area.
func (r *Report) Markdown() []byte {
	var b strings.Builder
	fmt.Fprintf(&b, "# Conformance report for %s\n\n%s\n", escapeText(strings.TrimSpace(r.Plugin.Name+" "+r.Plugin.Version)), r.summary())
	r.writeOverview(&b)
	r.writeFailures(&b)
	r.writeUnproved(&b)
	r.writeCapabilities(&b)
	r.writeCases(&b)
	r.writeNotes(&b)
	return []byte(b.String())
}

func (r *Report) summary() string {
	text := "**" + r.Run.String() + "**"
	if r.Run.Selected {
		text += "\n\nOnly selected cases were run, so this report is incomplete."
	}
	return text
}

func (r *Report) writeOverview(b *strings.Builder) {
	lines := [][]string{
		{"plugin", escapeText(r.Plugin.Name)},
		{"version", escapeText(r.Plugin.Version)},
		{"checksum", inlineCode(r.Plugin.Checksum)},
		{"protocol", strconv.Itoa(r.Plugin.Protocol)},
		{"capabilities", inlineCode(r.Capabilities.Digest)},
		{"settings", inlineJSON(r.Subject.Settings)},
		{"subscription", inlineCode(r.Subject.Subscription)},
		{"subscription options", inlineJSON(r.Subject.Options)},
		{"destination", inlineCode(r.Subject.Destination)},
		{"started", ""},
		{"took", formatDuration(r.Run.Time)},
	}
	if !r.Run.Started.IsZero() {
		lines[9][1] = r.Run.Started.Format("2006-01-02 15:04:05 MST")
	}
	b.WriteByte('\n')
	writeRow(b, "", "")
	writeSeparator(b, 2)
	for _, l := range lines {
		if l[1] != "" {
			writeRow(b, l...)
		}
	}
}

func (r *Report) writeCapabilities(b *strings.Builder) {
	b.WriteString("\n## Capabilities\n")
	if len(r.Capabilities.Profiles) == 0 {
		b.WriteString("\nSubscribing is not supported.\n")
	} else {
		r.writeProfiles(b)
	}
	p := r.Capabilities.Publishing
	if p == nil {
		b.WriteString("\nPublishing is not supported.\n")
		return
	}
	b.WriteByte('\n')
	writeRow(b, "publishing", "")
	writeSeparator(b, 2)
	writeRow(b, "a receipt means", p.Confirms.String())
	writeRow(b, "retained by", p.Retains.String())
	headers := p.Headers.String()
	if p.HeaderOrder {
		headers += ", in order"
	}
	writeRow(b, "headers", headers)
	writeRow(b, "repeated headers", yesNo(p.Repeats))
	writeRow(b, "delayed delivery", formatDelayLimit(p.MaxDelay, "no"))
	writeRow(b, "deduplication", yesNo(p.Dedups))
	writeRow(b, "max bytes", formatMax(p.MaxBytes))
	writeRow(b, "max headers", formatMax(int64(p.MaxHeaders)))
}

func (r *Report) writeProfiles(b *strings.Builder) {
	lines := [][]string{
		{"deliveries"}, {"ack"}, {"requeue"}, {"reject"}, {"counts"}, {"lease"}, {"own address"}, {"unsettled"}, {"survives a broker restart"}, {"order"},
	}
	for i, p := range r.Capabilities.Profiles {
		head := ""
		if len(r.Capabilities.Profiles) > 1 {
			head = "profile " + strconv.Itoa(i)
		}
		requeue, hold := p.Requeue.String(), formatDelayLimit(p.MaxHold, "no limit")
		if p.MaxDelay > 0 {
			requeue += ", " + formatDelayLimit(p.MaxDelay, "")
		}
		if p.Rewinds {
			requeue += ", rewinds its scope"
		}
		if p.Extend {
			hold += ", can be extended"
		}
		counts := p.Counts.String()
		if p.Recounts {
			counts += ", in memory"
		}
		if p.Overcounts {
			counts += ", including prefetched messages"
		}
		if p.MaxDeliveries > 0 {
			counts += fmt.Sprintf(", discards a message after %d", p.MaxDeliveries)
		}
		if p.Refunds {
			counts += ", refunds unstarted deliveries"
		}
		address := yesNo(p.Address)
		if p.FansOut {
			address += ", a copy would reach other consumer groups"
		}
		order := p.Order.String()
		if p.OrdersKeys {
			order += ", kept for each key"
		}
		for j, text := range []string{
			head, p.Ack.String(), requeue, p.Reject.String(), counts, hold, address, p.Unsettled.String(), yesNo(p.Durable), order,
		} {
			lines[j] = append(lines[j], text)
		}
	}
	b.WriteByte('\n')
	writeRow(b, lines[0]...)
	writeSeparator(b, len(lines[0]))
	for _, l := range lines[1:] {
		writeRow(b, l...)
	}
}

func (r *Report) writeFailures(b *strings.Builder) {
	if r.Run.Failed == 0 {
		return
	}
	b.WriteString("\n## Failures\n")
	for i := range r.Cases {
		tc := &r.Cases[i]
		if tc.Status != conform.Failed {
			continue
		}
		fmt.Fprintf(b, "\n### %s\n\n%s", escapeText(tc.ID), escapeText(tc.Claim))
		if tc.Section != "" {
			fmt.Fprintf(b, " (docs/internals/protocol.md, %s)", escapeText(tc.Section))
		}
		b.WriteString("\n\n")
		for _, f := range tc.Faults {
			fmt.Fprintf(b, " - %s\n", escapeText(f))
		}
	}
}

func (r *Report) writeUnproved(b *strings.Builder) {
	if r.Run.NotRun == 0 {
		return
	}
	b.WriteString("\n## Not proved\n\n")
	writeRow(b, "case", "why", "what you risk")
	writeSeparator(b, 3)
	for i := range r.Cases {
		if tc := &r.Cases[i]; tc.Status == conform.NotRun {
			writeRow(b, escapeText(tc.ID), escapeText(tc.Reason), escapeText(tc.Risk))
		}
	}
}

func (r *Report) writeCases(b *strings.Builder) {
	b.WriteString("\n## Cases\n")
	timed := false
	for i := range r.Cases {
		timed = timed || r.Cases[i].Time != 0
	}
	last := ""
	for i := range r.Cases {
		tc := &r.Cases[i]
		area, _, _ := strings.Cut(tc.ID, "/")
		if i == 0 || area != last {
			fmt.Fprintf(b, "\n### %s\n\n", escapeText(area))
			head := []string{"case", "claim", "result", "time"}
			if !timed {
				head = head[:3]
			}
			writeRow(b, head...)
			writeSeparator(b, len(head))
		}
		last = area
		cells := []string{escapeText(tc.ID), escapeText(tc.Claim), tc.statusCell()}
		if timed {
			cells = append(cells, formatDuration(tc.Time))
		}
		writeRow(b, cells...)
	}
}

func (c *Case) statusCell() string {
	text := c.Status.Label()
	if c.Status == conform.Failed {
		text = "**" + text + "**"
	}
	if c.Reason != "" {
		text += ": " + escapeText(c.Reason)
	}
	return text
}

func (r *Report) writeNotes(b *strings.Builder) {
	heading := "\n## Notes\n\n"
	for i := range r.Cases {
		for _, n := range r.Cases[i].Notes {
			fmt.Fprintf(b, "%s - %s: %s\n", heading, escapeText(r.Cases[i].ID), escapeText(n))
			heading = ""
		}
	}
}

func writeRow(b *strings.Builder, cells ...string) {
	b.WriteString("|")
	for _, c := range cells {
		if c != "" {
			b.WriteString(" " + c)
		}
		b.WriteString(" |")
	}
	b.WriteByte('\n')
}

// writeSeparator writes the line below a table's header.
func writeSeparator(b *strings.Builder, columns int) {
	b.WriteString("|" + strings.Repeat("---|", columns) + "\n")
}

// inlineJSON formats settings or options as a code span, or returns "" if there are
// none.
func inlineJSON(v map[string]any) string {
	if len(v) == 0 {
		return ""
	}
	var b strings.Builder
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		return "cannot be shown"
	}
	return inlineCode(strings.TrimSpace(b.String()))
}

// formatDuration formats d without trailing zero units, or returns "" for 0.
func formatDuration(d core.Duration) string {
	if d == 0 {
		return ""
	}
	text := d.String()
	for _, zero := range []string{"0s", "0m"} { // 1h0m0s becomes 1h
		if t := strings.TrimSuffix(text, zero); strings.HasSuffix(t, "m") || strings.HasSuffix(t, "h") {
			text = t
		}
	}
	return text
}

// formatDelayLimit formats an exclusive limit, as in "below 5s". For 0 it returns
// zeroText.
func formatDelayLimit(d core.Duration, zeroText string) string {
	if d == 0 {
		return zeroText
	}
	return "below " + formatDuration(d)
}

func formatMax(n int64) string {
	if n == 0 {
		return "no limit"
	}
	return strconv.FormatInt(n, 10)
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

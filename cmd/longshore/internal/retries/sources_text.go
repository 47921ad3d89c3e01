// SPDX-License-Identifier: Apache-2.0

package retries

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/internal/journal/sources"
	"github.com/longshore-go/longshore/internal/text/term"
)

// maxLine is the maximum length of a printed line that quotes the journal's record of sources.
const maxLine = 1000

// Text formats the status for a terminal.
func (s *MoveStatus) Text() string {
	var parts []string
	for _, p := range s.Moves {
		parts = append(parts, progressText(p))
	}
	switch {
	case len(parts) > 0:
	case s.endpoint != "":
		parts = append(parts, fmt.Sprintf("Endpoint %q is not moving.\n", s.endpoint))
	default:
		parts = append(parts, "No endpoint is moving.\n")
	}
	for _, c := range slices.Concat(s.Changes, s.Unread) {
		parts = append(parts, ListText(c.Headline+":", []string{c.Advice}))
	}
	return strings.Join(parts, "\n")
}

func progressText(p *sources.Progress) string {
	var drains []string
	for _, d := range p.Subscriptions {
		drains = append(drains, drainText(&d))
	}
	state := "not drained yet"
	if p.Drained {
		state = "drained"
	}
	return strings.Join([]string{
		fmt.Sprintf("Endpoint %q has been moving since %s, and is %s.\n", p.Endpoint, p.Since.Format(time.RFC3339), state),
		ListText("Subscriptions:", drains),
		fmt.Sprintf("Stored messages: %d of at most %d\n", p.Stored, p.Limit),
		fmt.Sprintf("Replicas: %d old, %d new\n", len(p.OldReplicas), len(p.NewReplicas)),
		DirectText("Direct publishes, which bypass the outbox and keep no order:", p.Direct),
		checkText(&p.Check),
		OutlookText(p),
		ListText("Next:", p.Next()),
	}, "")
}

// DirectText lists the publishes that bypassed the outbox during a move, if there are any.
func DirectText(heading string, direct map[string]int) string {
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(direct)) {
		lines = append(lines, fmt.Sprintf("%d to %s", direct[name], cmp.Or(name, "further destinations")))
	}
	return ListText(heading, lines)
}

func drainText(d *sources.Drain) string {
	text := d.Name + " from " + d.From
	if d.To != "" {
		text += " to " + d.To
	}
	text += ": " + d.State
	if d.State != sources.Unknown {
		text += ", with " + d.Count.String()
	}
	return text
}

func checkText(c *sources.Check) string {
	switch {
	case c.At.IsZero():
		return "Stored publishes: not checked until a new replica is running\n"
	case c.Refused == 0:
		return "Stored publishes: all fit the new transport's settings\n"
	}
	var lines []string
	for _, r := range c.Refusals {
		lines = append(lines, fmt.Sprintf("%s to %s: %s", r.ID, r.Destination, r.Reason))
	}
	return ListText(fmt.Sprintf("Stored publishes: the new transport would refuse %d, such as:", c.Refused), lines)
}

// OutlookText lists the new broker's backlogs, destinations and warnings, for review before "move finish".
func OutlookText(p *sources.Progress) string {
	var backlogs, names []string
	for _, d := range p.Subscriptions {
		switch {
		case d.To == "":
		case d.NewCount.At.IsZero():
			backlogs = append(backlogs, d.Name+": not counted")
		default:
			backlogs = append(backlogs, d.Name+": "+d.NewCount.String())
		}
	}
	for _, name := range p.Check.Destinations {
		names = append(names, cmp.Or(name, "(not all are listed)"))
	}
	return ListText("Backlogs of the new sources:", backlogs) +
		ListText("Destinations, whose readers in every service must subscribe at the new broker first:", names) +
		ListText("Warnings:", p.Warnings)
}

// ListText returns a heading with indented lines, or "" if there are none.
func ListText(heading string, lines []string) string {
	if len(lines) == 0 {
		return ""
	}
	var text strings.Builder
	fmt.Fprintln(&text, term.Escape(heading, maxLine))
	for _, line := range lines {
		fmt.Fprintln(&text, " ", term.Escape(line, maxLine))
	}
	return text.String()
}

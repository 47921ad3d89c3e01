// SPDX-License-Identifier: Apache-2.0

package core

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/longshore-go/longshore/internal/text/term"
)

// Table describes how one subscription settles messages. [Table.Summary] prints an
// overview, and [Table.String] prints every step. A Table marshals to JSON.
type Table struct {
	Endpoint     string    `json:"endpoint,omitempty"` // for the heading; set by the caller
	Subscription string    `json:"subscription,omitempty"`
	Policy       string    `json:"policy"`
	Forward      string    `json:"forward,omitempty"`     // where messages are forwarded to before their ack
	Reply        string    `json:"reply,omitempty"`       // where replies go before the ack
	Publishes    []string  `json:"publishes,omitempty"`   // where the handler's queued publishes go before the ack
	Copies       string    `json:"copies,omitempty"`      // where retry copies go; empty if none are made
	DeadLetter   string    `json:"dead_letter,omitempty"` // where dead letters go
	Profiles     []Profile `json:"profiles"`
	Findings     []Finding `json:"findings,omitempty"`
	Transport    string    `json:"transport,omitempty"` // for the heading; set by the caller
	Window       string    `json:"window,omitempty"`    // the limit on in-flight messages, in words; set by the caller
	Memory       string    `json:"memory,omitempty"`    // the memory budget, if any, in words; set by the caller
}

// Profile is the part of a table about one capability set.
type Profile struct {
	Source   string `json:"source"`   // an English description of the capabilities
	Delivery string `json:"delivery"` // what a crash does to in-flight messages
	Counts   string `json:"counts"`   // who counts attempts
	Rows     []Row  `json:"rows"`

	Name       string      `json:"name,omitempty"` // distinguishes a subscription's capability sets
	Overview   Overview    `json:"overview"`
	Guarantees []Guarantee `json:"guarantees"` // what a crash can lose or duplicate, for each [Party] that can crash and each [Stage] of a message

	Route       RetryKind `json:"route"`        // how an ordinary handler error is retried
	RouteReason string    `json:"route_reason"` // why Route was chosen; the wording may change between releases
}

// Row describes the plan for one outcome over a range of attempts.
type Row struct {
	Outcome  string       `json:"outcome"`
	Attempt  string       `json:"attempt"` // the attempts that the row covers: "any", or a list such as "first, below cap"
	Plan     string       `json:"plan"`    // the steps, formatted by Path.Text
	Copy     string       `json:"copy,omitempty"`
	Order    string       `json:"order"`
	Ends     Ending       `json:"ends"` // the message's final state if no step fails
	Notes    []string     `json:"notes,omitempty"`
	Steps    []RowStep    `json:"steps"`
	Failures []RowFailure `json:"failures,omitempty"`
}

// RowStep is a step and the message's possible final states if each process crashes
// after it. A row's first RowStep, "start", describes a crash before any step.
type RowStep struct {
	Step         string `json:"step"`
	Host         Ending `json:"host"`
	SourcePlugin Ending `json:"source_plugin"`
	SourceBroker Ending `json:"source_broker"`
	TargetPlugin Ending `json:"target_plugin,omitempty"`
	TargetBroker Ending `json:"target_broker,omitempty"`
}

// RowFailure is a step's failure and the steps that follow it.
type RowFailure struct {
	If   string `json:"if"`
	Then string `json:"then"`
}

// Overview describes a capability set's plans in English. The wording may change
// between releases; programs should read Profile.Rows and Profile.Guarantees.
type Overview struct {
	Capabilities string        `json:"capabilities"` // the capabilities that decide how retries work
	Retries      string        `json:"retries"`      // how messages are retried and why, and who counts attempts
	Results      []OverviewRow `json:"results"`
	Crash        string        `json:"crash"` // the guarantees for a crash of the host
	// Journal says what the journal does, or what shutdown does without one. It is
	// empty if the subscription would store nothing.
	Journal string `json:"journal,omitempty"`
	// Copies names the risks of republishing retries to a destination that other services can
	// read, and the fix. It is empty if there are none.
	Copies string `json:"copies,omitempty"`
	// Outage says where the handler's publishes wait while their destination fails. It is empty if
	// there are none.
	Outage string `json:"outage,omitempty"`
}

// OverviewRow lists what happens after a handler result.
type OverviewRow struct {
	Result string   `json:"result"`
	Steps  []string `json:"steps,omitempty"`
}

// RetryKind is the route that a failed message takes back to its handler.
type RetryKind string

// The retry routes. Their values are part of the JSON output.
const (
	RetryNack    RetryKind = "nack"        // the transport redelivers the message on request
	RetryCopy    RetryKind = "copy"        // the host republishes the message, and acks the original
	RetryLocal   RetryKind = "local"       // the host keeps the message, in the journal or else in memory
	RetryTimeout RetryKind = "ack-timeout" // the message stays unacked until the transport redelivers it
	RetryNone    RetryKind = "none"        // the message is not retried
)

// Finding is a configuration error or warning found at startup. The caller adds
// the subscription that it concerns.
type Finding struct {
	Warning bool   `json:"warning"` // the service can still start
	Option  string `json:"option"`  // the option at fault, such as "RetryTo"
	Message string `json:"message"`
	Fix     string `json:"fix"`
}

// String returns the finding as one line.
func (f Finding) String() string {
	s := f.Message
	if f.Option != "" {
		s = f.Option + ": " + s
	}
	if f.Fix != "" {
		s += "; " + f.Fix
	}
	return s
}

// legend explains the variables in plan notation.
const legend = "n: the copy's retry count; d: the requested delay; " +
	"each step waits for the previous one."

// grid is one section of a printed table.
type grid struct {
	title  string
	header []string
	rows   [][]string
}

// grids returns the profile's sections: plans, crash results, fallbacks and notes.
func (p *Profile) grids() []grid {
	plans := grid{header: []string{"outcome", "attempt", "steps", "copy to", "ends", "order"}}
	crashes := grid{
		title:  "Result of a crash after each step",
		header: []string{"outcome", "attempt", "after", "host", "source's plugin", "source's broker", "target's plugin", "target's broker"},
	}
	fails := grid{title: "Fallback when a step fails", header: []string{"outcome", "attempt", "if", "then"}}
	var notes []string
	for i := range p.Rows {
		r := &p.Rows[i]
		plans.rows = append(plans.rows, []string{r.Outcome, r.Attempt, r.Plan, orDash(r.Copy), r.Ends.String(), r.Order})
		for j, s := range r.Steps {
			line := []string{"", "", s.Step, s.Host.String(), s.SourcePlugin.String(), s.SourceBroker.String(), orDash(s.TargetPlugin.String()), orDash(s.TargetBroker.String())}
			if j == 0 {
				line[0], line[1] = r.Outcome, r.Attempt
			}
			crashes.rows = append(crashes.rows, line)
		}
		for j, f := range r.Failures {
			line := []string{"", "", f.If, f.Then}
			if j == 0 {
				line[0], line[1] = r.Outcome, r.Attempt
			}
			fails.rows = append(fails.rows, line)
		}
		for _, n := range r.Notes {
			notes = append(notes, fmt.Sprintf("%s, %s: %s", r.Outcome, r.Attempt, n))
		}
	}
	out := []grid{plans, crashes}
	if len(fails.rows) > 0 {
		out = append(out, fails)
	}
	if len(notes) > 0 {
		g := grid{title: "Notes"}
		for _, n := range notes {
			g.rows = append(g.rows, []string{n})
		}
		out = append(out, g)
	}
	return out
}

func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

// headerFields returns the label and value of each line below the table's title.
func (t *Table) headerFields() [][2]string {
	out := [][2]string{{"declared", t.Policy}}
	if t.Forward != "" {
		out = append(out, [2]string{"forwards to", t.Forward})
	}
	if t.Reply != "" {
		out = append(out, [2]string{"replies to", t.Reply})
	}
	for _, p := range t.Publishes {
		out = append(out, [2]string{"publishes to", p})
	}
	if t.Copies != "" {
		out = append(out, [2]string{"copies go to", t.Copies})
	}
	if t.DeadLetter != "" {
		out = append(out, [2]string{"dead letters go to", t.DeadLetter})
	}
	if t.Memory != "" {
		out = append(out, [2]string{"memory", t.Memory})
	}
	for i := range t.Profiles {
		o := &t.Profiles[i].Overview
		for _, fact := range [][2]string{{"outage", o.Outage}, {"copies", o.Copies}, {"journal", o.Journal}} {
			if fact[1] != "" && !slices.Contains(out, fact) {
				out = append(out, fact)
			}
		}
	}
	for _, f := range t.Findings {
		word := "refused"
		if f.Warning {
			word = "warning"
		}
		out = append(out, [2]string{word, f.String()})
	}
	return out
}

func (t *Table) title() string {
	switch {
	case t.Subscription == "":
		return "settlement"
	case t.Endpoint == "":
		return t.Subscription
	default:
		return Destination{Endpoint: t.Endpoint, Name: t.Subscription}.String()
	}
}

// String returns every step, crash result and fallback as aligned text.
func (t Table) String() string { return t.formatText(false) }

// Brief is like String, without the crash results, fallbacks and notes.
func (t Table) Brief() string { return t.formatText(true) }

func (t *Table) formatText(brief bool) string {
	var b bytes.Buffer
	fmt.Fprintf(&b, "%s\n", term.EscapeUnprintable(t.title()))
	for _, f := range t.headerFields() {
		fmt.Fprintf(&b, "  %s: %s\n", f[0], term.EscapeUnprintable(f[1]))
	}
	for i := range t.Profiles {
		p := &t.Profiles[i]
		fmt.Fprintf(&b, "\n%s\n  source: %s\n  delivery: %s\n  counts: %s\n\n", term.EscapeUnprintable(t.profileTitle(i)), term.EscapeUnprintable(p.Source), p.Delivery, p.Counts)
		for j, g := range p.grids() {
			if j > 0 && brief {
				break
			}
			if j > 0 {
				fmt.Fprintf(&b, "\n  %s\n", g.title)
			}
			g.writeText(&b)
		}
	}
	fmt.Fprintf(&b, "\n%s\n", legend)
	return b.String()
}

func (t *Table) profileTitle(i int) string {
	if len(t.Profiles) == 1 {
		return "all messages"
	}
	return "messages: " + t.Profiles[i].Name
}

func (g *grid) writeText(b *bytes.Buffer) {
	var cells bytes.Buffer
	w := tabwriter.NewWriter(&cells, 0, 0, 2, ' ', 0)
	write := func(line []string) {
		for i := range line {
			line[i] = term.EscapeUnprintable(line[i])
		}
		// Writes to a bytes.Buffer cannot fail.
		_, _ = fmt.Fprintf(w, "  %s\n", strings.Join(line, "\t"))
	}
	if g.header != nil {
		write(g.header)
	}
	for _, l := range g.rows {
		write(l)
	}
	_ = w.Flush()
	for line := range strings.Lines(cells.String()) {
		b.WriteString(strings.TrimRight(line, " \n"))
		b.WriteByte('\n')
	}
}

// Markdown returns the table as Markdown.
func (t Table) Markdown() string {
	var b bytes.Buffer
	fmt.Fprintf(&b, "## %s\n\n", term.EscapeUnprintable(t.title()))
	for _, f := range t.headerFields() {
		fmt.Fprintf(&b, "- %s: %s\n", f[0], term.EscapeUnprintable(f[1]))
	}
	for i := range t.Profiles {
		p := &t.Profiles[i]
		fmt.Fprintf(&b, "\n### %s\n\n- source: %s\n- delivery: %s\n- counts: %s\n\n", term.EscapeUnprintable(term.Capitalize(t.profileTitle(i))), term.EscapeUnprintable(p.Source), p.Delivery, p.Counts)
		for j, g := range p.grids() {
			if j > 0 {
				fmt.Fprintf(&b, "\n#### %s\n\n", g.title)
			}
			g.writeMarkdown(&b)
		}
	}
	fmt.Fprintf(&b, "\n%s\n", term.Capitalize(legend))
	return b.String()
}

// writeMarkdown writes the grid as a table, or as a list if it has no header row.
func (g *grid) writeMarkdown(b *bytes.Buffer) {
	if g.header == nil {
		for _, l := range g.rows {
			fmt.Fprintf(b, "- %s\n", term.EscapeUnprintable(strings.Join(l, " ")))
		}
		return
	}
	escape := strings.NewReplacer("|", `\|`, "<", "&lt;", "\n", " ")
	write := func(line []string) {
		for _, c := range line {
			b.WriteString("| ")
			if c != "" {
				b.WriteString(term.EscapeUnprintable(escape.Replace(c)))
				b.WriteByte(' ')
			}
		}
		b.WriteString("|\n")
	}
	write(g.header)
	b.WriteString(strings.Repeat("|---", len(g.header)) + "|\n")
	for _, l := range g.rows {
		write(l)
	}
}

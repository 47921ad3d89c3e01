// SPDX-License-Identifier: Apache-2.0

package describe

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/longshore-go/longshore/cmd/longshore/internal/term"
	"github.com/longshore-go/longshore/core"
)

// Write writes p for people.
func (p Plugin) Write(w io.Writer, s term.Style) error {
	var b strings.Builder
	fmt.Fprintln(&b, strings.TrimSpace(s.Bold(p.Name)+" "+p.Version))
	for _, line := range p.traits() {
		fmt.Fprintf(&b, "  %s\n", line)
	}
	fmt.Fprintf(&b, "\n%s\n", s.Bold("Subscription capabilities (depending on settings)"))
	for _, c := range p.Sources {
		writeWords(&b, c.words())
	}
	if len(p.Sources) == 0 {
		b.WriteString("  none\n")
	}
	fmt.Fprintf(&b, "\n%s\n", s.Bold("Publishing capabilities (depending on settings)"))
	writeWords(&b, p.Publishing.words())
	writeSettings(&b, s.Bold("Endpoint settings"), p.Schemas.Settings)
	writeSettings(&b, s.Bold("Subscription options"), p.Schemas.Subscription)
	writeSettings(&b, s.Bold("Publish options"), p.Schemas.Publish)
	_, err := io.WriteString(w, b.String())
	return err
}

// traits are what holds for the plugin as a whole.
func (p Plugin) traits() []string {
	lines := []string{"restarts after a crash"}
	if !p.Restarts {
		lines[0] = "does not restart after a crash: the endpoint is lost"
	}
	if p.WantsStdio {
		lines = append(lines, "needs stdio: true")
	}
	if p.Requests {
		lines = append(lines, "supports request/reply")
	}
	if p.Seeks {
		lines = append(lines, "supports seeking")
	}
	if p.LinkStates {
		lines = append(lines, "reports its connection state")
	}
	return lines
}

// words says what a subscription can do.
func (c Source) words() []string {
	words := []string{map[core.AckMode]string{
		core.AckNone:       "no acks",
		core.AckSingle:     "individual acks",
		core.AckCumulative: "cumulative acks",
	}[c.Ack]}
	switch c.Requeue {
	case core.RequeueNone:
	case core.RequeueNow:
		words = append(words, "requeues immediately")
	case core.RequeueDelayed:
		words = append(words, "requeues after a delay"+below(c.MaxDelay))
	}
	switch {
	case c.Rewinds && c.Unsettled == core.UnsettledOnTimeout:
		words = append(words, "a requeue or ack timeout rewinds the partition to that message")
	case c.Rewinds:
		words = append(words, "a requeue rewinds the partition to that message")
	}
	if c.Reject != core.RejectNone {
		words = append(words, "rejects ("+c.Reject.String()+")")
	}
	if c.Counts == core.CountNative {
		counts := "counts deliveries"
		if c.Recounts {
			counts += " in memory"
		}
		words = append(words, counts)
	}
	if c.MaxHold != "" {
		words = append(words, "ack deadline: "+c.MaxHold)
		if c.Extend {
			words = append(words, "deadline can be extended")
		}
	}
	if c.OwnAddress {
		words = append(words, "has its own address")
	}
	unsettled := "a crash loses in-flight messages"
	if c.Unsettled != core.UnsettledLost {
		unsettled = "unacked messages are redelivered " + c.Unsettled.String()
	}
	words = append(words, unsettled)
	if c.Durable {
		words = append(words, "survives broker restarts")
	}
	return append(words, "order: "+c.Order.String())
}

// words says what a destination can do.
func (d Destination) words() []string {
	words := []string{
		"confirmation: " + d.Confirms.String(),
		"retained by: " + d.Retains.String(),
		"headers: " + d.Headers.String(),
	}
	if d.MaxDelay != "" {
		words = append(words, "supports delays"+below(d.MaxDelay))
	}
	if d.Dedups {
		words = append(words, "deduplicates")
	}
	if d.MaxBytes > 0 {
		words = append(words, fmt.Sprintf("at most %d bytes", d.MaxBytes))
	}
	if d.MaxHeaders > 0 {
		words = append(words, fmt.Sprintf("at most %d headers", d.MaxHeaders))
	}
	return words
}

// below is an exclusive limit in words.
func below(limit string) string {
	if limit == "" {
		return ""
	}
	return " below " + limit
}

// width is where lists of words are broken: what a terminal shows at least.
const width = 80

// writeWords writes words as one paragraph.
func writeWords(b *strings.Builder, words []string) {
	line := "  -"
	for i, w := range words {
		if i < len(words)-1 {
			w += ";"
		}
		if len(line)+1+len(w) > width {
			b.WriteString(line + "\n")
			line = "   "
		}
		line += " " + w
	}
	b.WriteString(line + "\n")
}

// writeSettings writes a list of settings, if there are any.
func writeSettings(b *strings.Builder, heading string, schema json.RawMessage) {
	list := settings(schema)
	if len(list) == 0 {
		return
	}
	fmt.Fprintf(b, "\n%s\n", heading)
	w := tabwriter.NewWriter(b, 0, 0, 2, ' ', tabwriter.StripEscape)
	for _, s := range list {
		about := s.kind
		if s.bounds != "" {
			about += ", " + s.bounds
		}
		switch {
		case s.required:
			about += ", required"
		case s.fallback != "":
			about += ", default " + s.fallback
		}
		_, _ = fmt.Fprintf(w, "  %s\t%s\t%s\n", s.name, about, s.doc)
	}
	_ = w.Flush() // writes to memory
}

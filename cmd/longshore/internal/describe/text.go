// SPDX-License-Identifier: Apache-2.0

package describe

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/text/term"
)

// Write writes p as human-readable text.
func (p Plugin) Write(w io.Writer, s term.Style) error {
	var b strings.Builder
	fmt.Fprintln(&b, strings.TrimSpace(s.Bold(p.Name)+" "+p.Version))
	for _, line := range p.features() {
		fmt.Fprintf(&b, "  %s\n", line)
	}
	fmt.Fprintf(&b, "\n%s\n", s.Bold("Subscription capabilities (depending on settings)"))
	for _, c := range p.Sources {
		writeBullet(&b, c.phrases())
	}
	if len(p.Sources) == 0 {
		b.WriteString("  none\n")
	}
	fmt.Fprintf(&b, "\n%s\n", s.Bold("Publishing capabilities (depending on settings)"))
	writeBullet(&b, p.Publishing.phrases())
	writeSettings(&b, s.Bold("Endpoint settings"), p.Schemas.Settings)
	writeSettings(&b, s.Bold("Subscription options"), p.Schemas.Subscription)
	writeSettings(&b, s.Bold("Publish options"), p.Schemas.Publish)
	_, err := io.WriteString(w, b.String())
	return err
}

func (p Plugin) features() []string {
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
	if p.ListsQueues {
		lines = append(lines, "lets find and erase search its queues")
	}
	if p.ChangesQueues {
		lines = append(lines, "lets operators run and delete queued messages")
	}
	if p.LinkStates {
		lines = append(lines, "reports its connection state")
	}
	if len(p.Env) > 0 {
		lines = append(lines, "asks for environment variables: "+strings.Join(p.Env, ", "))
	}
	return lines
}

func (c Source) phrases() []string {
	phrases := []string{map[core.AckMode]string{
		core.AckNone:       "no acks",
		core.AckSingle:     "individual acks",
		core.AckCumulative: "cumulative acks",
	}[c.Ack]}
	switch c.Requeue {
	case core.RequeueNone:
	case core.RequeueNow:
		phrases = append(phrases, "requeues immediately")
	case core.RequeueDelayed:
		phrases = append(phrases, "requeues after a delay"+limitSuffix(c.MaxDelay))
	}
	switch {
	case c.Rewinds && c.Unsettled == core.UnsettledOnTimeout:
		phrases = append(phrases, "a requeue or ack timeout rewinds the partition to that message")
	case c.Rewinds:
		phrases = append(phrases, "a requeue rewinds the partition to that message")
	}
	if c.Reject != core.RejectNone {
		phrases = append(phrases, "rejects ("+c.Reject.String()+")")
	}
	if c.Counts == core.CountNative {
		counts := "counts deliveries"
		if c.Recounts {
			counts += " in memory"
		}
		if c.Overcounts {
			counts += " including prefetched ones"
		}
		phrases = append(phrases, counts)
	}
	if c.MaxDeliveries > 0 {
		phrases = append(phrases, fmt.Sprintf("discards a message after %d deliveries", c.MaxDeliveries))
	}
	if c.FansOut {
		phrases = append(phrases, "a copy would reach other consumer groups")
	}
	if c.MaxHold != "" {
		phrases = append(phrases, "ack deadline: "+c.MaxHold)
		if c.Extend {
			phrases = append(phrases, "deadline can be extended")
		}
	}
	if c.OwnAddress {
		phrases = append(phrases, "has its own address")
	}
	unsettled := "a crash loses in-flight messages"
	if c.Unsettled != core.UnsettledLost {
		unsettled = "unacked messages are redelivered " + c.Unsettled.String()
	}
	phrases = append(phrases, unsettled)
	if c.Durable {
		phrases = append(phrases, "survives broker restarts")
	}
	if c.Refunds {
		phrases = append(phrases, "takes unstarted messages back uncounted")
	}
	if c.OrdersKeys {
		phrases = append(phrases, "keeps each key's order")
	}
	return append(phrases, "order: "+c.Order.String())
}

func (d Destination) phrases() []string {
	phrases := []string{
		"confirmation: " + d.Confirms.String(),
		"retained by: " + d.Retains.String(),
		"headers: " + d.Headers.String(),
	}
	if d.MaxDelay != "" {
		phrases = append(phrases, "supports delays"+limitSuffix(d.MaxDelay))
	}
	if d.Dedups {
		phrases = append(phrases, "deduplicates")
	}
	if d.MaxBytes > 0 {
		phrases = append(phrases, fmt.Sprintf("at most %d bytes", d.MaxBytes))
	}
	if d.MaxHeaders > 0 {
		phrases = append(phrases, fmt.Sprintf("at most %d headers", d.MaxHeaders))
	}
	return phrases
}

// limitSuffix formats an exclusive limit, as in " below 1h". It returns "" if there is
// no limit.
func limitSuffix(limit string) string {
	if limit == "" {
		return ""
	}
	return " below " + limit
}

const lineWidth = 80

// writeBullet writes phrases as one wrapped list item.
func writeBullet(b *strings.Builder, phrases []string) {
	line := "  -"
	for i, w := range phrases {
		if i < len(phrases)-1 {
			w += ";"
		}
		if len(line)+1+len(w) > lineWidth {
			b.WriteString(line + "\n")
			line = "   "
		}
		line += " " + w
	}
	b.WriteString(line + "\n")
}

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
		case s.defaultText != "":
			about += ", default " + s.defaultText
		}
		_, _ = fmt.Fprintf(w, "  %s\t%s\t%s\n", s.name, about, s.doc)
	}
	_ = w.Flush() // writes to memory
}

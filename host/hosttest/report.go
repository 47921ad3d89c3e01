// SPDX-License-Identifier: Apache-2.0

package hosttest

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/longshore-go/longshore/internal/testkit/memory"
)

// Limits that keep a report to about one screen.
const (
	maxReportQueues   = 16
	maxReportMessages = 12
	maxExcerptRunes   = 48
)

// Report returns a readable summary of the state of the broker's messages. Failed
// waits include it.
func (b *Broker) Report() string { return b.report() }

func (b *Broker) report() string {
	var text strings.Builder
	b.mu.Lock()
	services := append([]*Service(nil), b.services...)
	b.mu.Unlock()
	if len(services) == 0 {
		text.WriteString("  no host was started on this broker with Start\n")
	} else {
		fmt.Fprintf(&text, "  %s\n", services[len(services)-1].state())
	}
	b.view(func(v memory.View) {
		names := v.Names()
		for i, name := range names {
			if i == maxReportQueues {
				fmt.Fprintf(&text, "  and %d more queues\n", len(names)-i)
				break
			}
			writeQueue(&text, v, name)
		}
	})
	return strings.TrimSuffix(text.String(), "\n")
}

func writeQueue(text *strings.Builder, v memory.View, name string) {
	all := v.All(name)
	reads := "no subscribers"
	if n := v.Subscriptions(name); n > 0 {
		reads = "read by " + plural(n, "subscription")
	}
	fmt.Fprintf(text, "  %q, %s: %s\n", name, reads, plural(len(all), "message"))
	from := max(len(all)-maxReportMessages, 0)
	if from > 0 {
		fmt.Fprintf(text, "    %d earlier messages omitted\n", from)
	}
	for i := range all[from:] {
		s := &all[from+i]
		by := ""
		if s.Publisher != "" {
			by = ", published by " + s.Publisher
		}
		fmt.Fprintf(text, "    %d %s: %s%s\n", fromMemory(s.Message).ID, excerpt(s.Payload), describeState(s, v.Subscriptions(name) > 0), by)
	}
}

func describeState(s *memory.Settlement, subscribed bool) string {
	text := s.State.String()
	switch {
	case s.State == memory.Queued && s.Delayed:
		text = "queued with a delay"
	case s.State == memory.Queued && subscribed:
		text = "queued; the host has not asked for it"
	case s.State == memory.Outstanding && s.LostInTransit:
		text = "lost in transit (injected fault), unsettled"
	case s.State == memory.Outstanding && s.Released:
		text = "left unsettled"
	case s.State == memory.Outstanding:
		text = "delivered, not yet settled"
	case s.Reason != "":
		text += ": " + s.Reason
	}
	if s.Deliveries > 1 {
		text += fmt.Sprintf(" (delivered %d times)", s.Deliveries)
	}
	return text
}

// excerpt returns the quoted start of a payload, or its size if it is binary.
func excerpt(p []byte) string {
	s := string(p)
	if !utf8.ValidString(s) {
		return fmt.Sprintf("%d bytes", len(p))
	}
	if r := []rune(s); len(r) > maxExcerptRunes {
		return strconv.Quote(string(r[:maxExcerptRunes])) + "..."
	}
	return strconv.Quote(s)
}

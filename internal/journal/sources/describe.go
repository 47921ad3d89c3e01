// SPDX-License-Identifier: Apache-2.0

package sources

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/text/term"
)

func noticeOf(from, to *Source) Notice {
	n := Notice{Endpoint: from.Endpoint, Subscription: from.Subscription, from: from, to: to}
	if from.keepsMessages() {
		n.Count = from.Count
		n.Risk = to != nil && !from.sameGroup(&to.Source) && !from.drained()
	}
	return n
}

func describeChange(from, to *Source) Notice {
	n := noticeOf(from, to)
	n.Headline = fmt.Sprintf("%s has changed %s outside a move", term.Capitalize(nameOf(from.at())), difference(from, to))
	var harmless string
	if from.sameGroup(&to.Source) {
		harmless = "An upgrade or restore that kept all messages is harmless: run longshore queue forget after one."
	}
	fix := sentences(from.recovery(), "Once nothing is left there and nobody publishes there, run longshore move dismiss.")
	if from.Subscription == "" {
		fix = "Its messages no longer reach readers at the old broker. Once they have emptied it and switched too, run longshore move dismiss."
	}
	n.Advice = sentences(from.lastCount(), harmless, fix, to.sharingWarning())
	return n
}

func describeDisagreement(from, to *Source, risk bool) Notice {
	n := noticeOf(from, to)
	n.Risk = risk
	n.Headline = fmt.Sprintf("Replicas disagree on %s: some use %s, and others %s", nameOf(from.at()), from.placeBeside(to), to.placeBeside(from))
	n.Advice = sentences("Give all replicas the same settings, because each sends the outbox and timers to its own broker. "+
		"If the difference is intended, run longshore move dismiss.", to.sharingWarning())
	return n
}

func describePlan(from, to *Source) Notice {
	n := noticeOf(from, to)
	n.Headline = fmt.Sprintf("These settings change %s %s outside a move", nameOf(from.at()), difference(from, to))
	fix := "Before you deploy them, begin a move, or stop its publishers and drain it: see longshore move --help. " +
		"If you do not need its messages, run longshore move dismiss with --subscription."
	if from.Subscription == "" {
		fix = "Its readers must switch too: see longshore move --help."
	}
	n.Advice = sentences(from.lastCount(), fix, to.sharingWarning())
	return n
}

func (s *State) describeUnread(source *Source) Notice {
	n := noticeOf(source, nil)
	n.Headline = fmt.Sprintf("No replica reads %s on %s through endpoint %q", nameOf(source.at()), source.place(), source.Endpoint)
	fix := "Start the program that reads it, with the current settings."
	switch {
	case source.Target:
		fix = sentences("It was opened during a move, and may have copies of handled messages.", source.recovery())
	case s.hasLeftBrokerOf(source):
		fix = source.recovery()
	}
	n.Advice = sentences(source.lastCount(), fix, "If it is no longer needed, remove it at the broker, and run longshore queue forget with --subscription. "+
		"To leave it as it is, run longshore move dismiss.")
	return n
}

// recovery returns advice on reading a former source. It recommends a second endpoint, because a
// replica with the old settings would send the outbox and the timers to the old broker.
func (s *Source) recovery() string {
	return fmt.Sprintf("To read what is left, subscribe to that source on a second endpoint, and keep all destinations on %q.", s.Endpoint)
}

// lastCount describes the source's last message count, or returns "" if it keeps no messages.
func (s *Source) lastCount() string {
	switch c := s.Count; {
	case !s.keepsMessages():
		return ""
	case c.At.IsZero():
		return "No count of its messages was recorded."
	case c.total() == 0 && !s.drained():
		return fmt.Sprintf("Its last count was %v, which may not cover all messages.", c)
	default:
		return fmt.Sprintf("Its last count was %v.", c)
	}
}

// String returns the figures and their time.
func (c Count) String() string { return c.figures() + " at " + c.At.Format(time.RFC3339) }

func (c Count) figures() string {
	text := fmt.Sprintf("%d unread, %d unacked and %d delayed", c.Unread, c.Unacked, c.Delayed)
	if c.Partial {
		return "at least " + text
	}
	return text
}

// sharingWarning returns a warning if other services could consume the source's messages, or else "".
func (s *Source) sharingWarning() string {
	if !s.SharedQueue {
		return ""
	}
	return fmt.Sprintf("%q on %s does not fan out: services that read it share its messages. If several do, give each a queue of its own.",
		s.Subscription, s.place())
}

func difference(from, to *Source) string {
	return fmt.Sprintf("from %s to %s", from.placeBeside(to), to.placeBeside(from))
}

// place returns a phrase such as `kafka (group "shipping")`.
func (s *Source) place() string {
	if s.Group == "" || s.Temporary {
		return printable(s.Transport)
	}
	return fmt.Sprintf("%s (group %q)", printable(s.Transport), s.Group)
}

// placeBeside is like the method place, but adds the store if that is needed to distinguish s from other.
func (s *Source) placeBeside(other *Source) string {
	if s.Transport != other.Transport || s.SameBroker(&other.Source) {
		return s.place()
	}
	return fmt.Sprintf("%s in the store %q", s.place(), s.Store)
}

func nameOf(at core.Destination) string {
	if at.Name == "" {
		return fmt.Sprintf("endpoint %q", at.Endpoint)
	}
	return fmt.Sprintf("subscription %q", at.Name)
}

// sentences joins the parts that are not empty.
func sentences(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), " ")
}

// printable removes control characters, which a tampered record could contain.
func printable(text string) string {
	return strings.Join(strings.FieldsFunc(text, unicode.IsControl), " ")
}

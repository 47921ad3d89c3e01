// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// edgeKind describes one way that messages flow between subscriptions, such as dead
// letters or forwards. An edge leads from the subscription that publishes to each one
// that reads the destination.
type edgeKind struct {
	rule string
	noun string // what the rule publishes, such as "dead letters"; used in findings
	// The function to returns a subscription's destination for this kind of edge, or zero.
	to        func(s *servedSubscription) core.Destination
	purpose   transportpb.Purpose
	exactOnly bool // ignore subscriptions that match only by a pattern
}

func deadLetterEdges() edgeKind {
	return edgeKind{
		rule: "DeadLetterTo", noun: "dead letters", purpose: transportpb.Purpose_PURPOSE_DEAD_LETTER,
		to: func(s *servedSubscription) core.Destination { return s.resolve(s.rules().deadLetter) },
	}
}

func forwardEdges(exactly bool) edgeKind {
	return edgeKind{
		rule: "Forward", noun: "forwarded messages", purpose: transportpb.Purpose_PURPOSE_APPLICATION, exactOnly: exactly,
		to: (*servedSubscription).forwardTarget,
	}
}

// checkDeadLetters rejects dead letters that return to their subscription, directly or
// through other subscriptions' dead letters. It warns if another subscription's pattern
// matches a dead-letter destination.
func (top *topology) checkDeadLetters() []Finding {
	dead := deadLetterEdges()
	found, looping := top.findCycles(dead)
	for _, s := range top.subs {
		if looping[s] {
			continue
		}
		readers, exact := top.readers(s, dead)
		for _, reader := range readers {
			if slices.Contains(exact, reader) {
				continue
			}
			f := s.newFinding()
			f.Option, f.Warning = dead.rule, true
			f.Message = fmt.Sprintf("subscription %s also matches the dead-letter destination %s", reader.config.name, s.deadLetterRoute.To)
			f.Fix = "choose a destination outside its pattern, or handle dead letters there"
			f.Places = locationStrings(s.locationOf(dead.rule))
			found = append(found, f)
		}
	}
	return found
}

// checkForwards rejects Forward rules that form a cycle. A cycle through a pattern is
// only a warning, because a handler may filter the messages.
func (top *topology) checkForwards() []Finding {
	found, looping := top.findCycles(forwardEdges(true))
	more, _ := top.findCycles(forwardEdges(false))
	for _, f := range more {
		if !slices.ContainsFunc(top.subs, func(s *servedSubscription) bool {
			return looping[s] && s.config.name == f.Subscription && s.endpoint.config.name == f.Endpoint
		}) {
			f.Warning = true
			found = append(found, f)
		}
	}
	return found
}

// checkReplies warns if a retried request would be answered on a different endpoint
// from the one where the requester is waiting.
func (top *topology) checkReplies() []Finding {
	copies := edgeKind{
		rule: "RetryTo", purpose: transportpb.Purpose_PURPOSE_RETRY,
		to: func(s *servedSubscription) core.Destination { return s.resolve(s.rules().retryTo) },
	}
	var found []Finding
	for _, s := range top.subs {
		if s.config.handler.funcName != "HandleReply" || copies.to(s).IsZero() {
			continue
		}
		readers, _ := top.readers(s, copies)
		for _, reader := range readers {
			if reader.config.handler.funcName != "HandleReply" || reader.replyEndpoint() == s.replyEndpoint() {
				continue
			}
			f := reader.newFinding()
			f.Option, f.Warning = "ReplyOn", true
			f.Message = fmt.Sprintf("retries of requests to %s of endpoint %s arrive here, but their replies would be published on endpoint %s",
				s.config.name, s.endpoint.config.name, reader.replyEndpoint())
			f.Fix = "add ReplyOn with endpoint " + s.replyEndpoint()
			f.Places = locationStrings(reader.config.location)
			found = append(found, f)
		}
	}
	return found
}

// replyEndpoint returns the endpoint on which reply-to headers are resolved.
func (s *servedSubscription) replyEndpoint() string {
	if on := s.rules().replyOn; on != nil {
		return on.name
	}
	return s.endpoint.config.name
}

// findCycles returns a finding for each cycle, and the subscriptions involved.
func (top *topology) findCycles(edge edgeKind) ([]Finding, map[*servedSubscription]bool) {
	var found []Finding
	looping := make(map[*servedSubscription]bool)
	for _, s := range top.subs {
		loop := top.findCycle(s, edge)
		if loop != nil && !looping[s] {
			found = append(found, s.cycleFinding(edge, loop))
		}
		for _, on := range loop {
			looping[on] = true
		}
	}
	return found, looping
}

// readers returns the subscriptions that receive the messages s sends along the edge. The
// second result lists only those that match by name rather than by pattern.
func (top *topology) readers(s *servedSubscription, edge edgeKind) (all, exact []*servedSubscription) {
	to := edge.to(s)
	t := top.targetReport(to, edge.purpose)
	if t == nil {
		return nil, nil
	}
	on := top.byName[to.Endpoint]
	all, exact = on.subscriptionsByID(t.GetReturnsTo()), on.subscriptionsByID(t.GetExactly())
	if edge.exactOnly {
		all = exact
	}
	return all, exact
}

func (a *attachedEndpoint) subscriptionsByID(ids []uint32) []*servedSubscription {
	var out []*servedSubscription
	for _, id := range ids {
		if int(id) < len(a.subs) {
			out = append(out, a.subs[id])
		}
	}
	return out
}

// findCycle returns the subscriptions on a cycle through s, starting with s, or nil.
func (top *topology) findCycle(s *servedSubscription, edge edgeKind) []*servedSubscription {
	seen := make(map[*servedSubscription]bool)
	var follow func(at *servedSubscription, path []*servedSubscription) []*servedSubscription
	follow = func(at *servedSubscription, path []*servedSubscription) []*servedSubscription {
		readers, _ := top.readers(at, edge)
		for _, next := range readers {
			if next == s {
				return path
			}
			if seen[next] {
				continue
			}
			seen[next] = true
			if found := follow(next, append(slices.Clone(path), next)); found != nil {
				return found
			}
		}
		return nil
	}
	return follow(s, []*servedSubscription{s})
}

func (s *servedSubscription) cycleFinding(edge edgeKind, loop []*servedSubscription) Finding {
	f := s.newFinding()
	f.Option = edge.rule
	to := edge.to(s)
	if len(loop) == 1 {
		f.Message = fmt.Sprintf("%s to %s come back to this subscription", edge.noun, to)
		f.Fix = "choose a destination that it does not read"
		if s.rules().defaulted[edge.rule] {
			f.Fix += ", or add NoDefaults to this handler"
		}
		f.Places = locationStrings(s.locationOf(edge.rule))
		return f
	}
	names := make([]string, 0, len(loop))
	ps := make([]location, 0, len(loop))
	for _, on := range loop {
		names = append(names, on.config.name)
		ps = append(ps, on.locationOf(edge.rule))
	}
	f.Message = fmt.Sprintf("%s to %s come back through the %s of %s", edge.noun, to, edge.noun, strings.Join(names[1:], ", "))
	f.Fix = "point one of them at a destination that none of them reads"
	if slices.ContainsFunc(loop, func(on *servedSubscription) bool { return on.rules().defaulted[edge.rule] }) {
		f.Fix += ", or add NoDefaults to one of them"
	}
	f.Places = locationStrings(ps...)
	return f
}

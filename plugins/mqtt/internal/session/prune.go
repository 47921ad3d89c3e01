// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"
	"slices"

	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

// former is a filter that an earlier process may have left in the session.
type former struct {
	filter Filter
	asked  bool // its UNSUBSCRIBE was sent on the current link
}

// Prune unsubscribes those of the filters that the session does not read, and waits for the broker's
// answers. If ctx ends first, the work continues in the background. Call it only once.
func (s *Session) Prune(ctx context.Context, filters []Filter) {
	select {
	case <-s.subs.prune(filters):
	case <-ctx.Done():
	}
}

// prune returns a channel that is closed when no former filter is left, or the session has ended.
func (s *subscriptions) prune(filters []Filter) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	pruned := make(chan struct{})
	s.pruned = pruned
	for _, f := range filters {
		s.former = append(s.former, &former{filter: f})
	}
	s.askFormer()
	return pruned
}

// askFormer sends the UNSUBSCRIBE packets that are due. s.mu must be held.
func (s *subscriptions) askFormer() {
	s.former = slices.DeleteFunc(s.former, func(f *former) bool {
		return s.ended != nil || s.reads(f.filter.Wire()) || unsupported(&f.filter, &s.limits) != nil
	})
	for _, f := range s.former {
		if f.asked {
			continue
		}
		id := s.free()
		if s.link == nil || id == 0 || !s.link.Unsubscribe(id, f.filter.Wire()) {
			break
		}
		f.asked, s.asks[id] = true, request{former: f}
	}
	if len(s.former) == 0 && s.pruned != nil {
		close(s.pruned)
		s.pruned = nil
	}
}

func (s *subscriptions) reads(wire string) bool {
	return slices.ContainsFunc(s.subs, func(u *sub) bool { return u.filter.Wire() == wire })
}

// formerAnswered handles the UNSUBACK of a former filter. s.mu must be held.
func (s *subscriptions) formerAnswered(f *former, code byte) {
	s.former = slices.DeleteFunc(s.former, func(other *former) bool { return other == f })
	switch {
	case code >= packet.CodeError:
		s.log.Warn("the broker refused to unsubscribe a former filter, so its messages may still arrive",
			"filter", f.filter.Wire(), "reason", packet.Describe(code), "fix", "allow this client to unsubscribe, and restart the service")
	case code == 0: // the other code below CodeError means that the session did not have the filter
		s.log.Info("unsubscribed a former filter", "filter", f.filter.Wire())
	}
}

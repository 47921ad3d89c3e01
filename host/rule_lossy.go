// SPDX-License-Identifier: Apache-2.0

package host

import (
	"slices"

	"github.com/longshore-go/longshore/internal/hostlink"
)

// Lossy allows the host to discard messages that fail. Pass it to a handler, to [Endpoint.Defaults] or
// to [WithDefaults]. A lossy subscription has only the rules that you give it, even with a journal:
//
//   - There is no attempt limit and no backoff. If the transport has no nack either, a failed
//     message may not be retried at all.
//   - A dead letter is discarded, unless you set a destination or the broker has a dead-letter queue.
//   - An undecodable message is discarded; see [OnUndecodable].
//   - Without a journal, a message is acked before its delayed copy is published, so a crash loses it.
//   - A run on standard input continues after a failed line, and ends without a [FailedLinesError].
//   - [ByKey] needs neither [KeepOrder] nor [AllowReordering].
//
// If every subscription is lossy, a journal does not bring a shutdown timeout; see [WithDrainLimit].
func Lossy() Rule {
	return Rule{"Lossy", caller(), func(s *ruleSet) *problem {
		s.lossy = true
		return nil
	}}
}

// isLossy reports whether every subscription is lossy. The host's defaults decide if it has none.
func (h *Host) isLossy() bool {
	lossy := slices.ContainsFunc(h.options.defaults, func(r Rule) bool { return r.name == "Lossy" })
	for _, e := range h.endpoints {
		for _, s := range e.subs {
			if s.handler == nil || !s.handler.rules.lossy {
				return false
			}
			lossy = true
		}
	}
	return lossy
}

// isLossless reports whether the host must keep the subscription's failed messages. A test's broker
// that does not know the real source cannot tell whether that needs a journal.
func (s *servedSubscription) isLossless() bool {
	if s.rules().lossy {
		return false
	}
	fake, ok := s.endpoint.config.plugin.InProcess.(hostlink.Placeholder)
	return s.journal().Exists() || !ok || !fake.IsPlaceholder(hostlink.Token{}, s.config.name)
}

// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/settlement"
)

var errGaveUpBefore = errors.New("the message was redelivered after it had been given up, and later messages of its key may have run since")

// gaveUpMark returns the mark of a message that was dead-lettered or dropped, or nil if it needs
// none. Under KeepOrder, its redelivery must not run: the inbox would skip the later messages of
// its key, and its effect would be the last. A replay or a new publish of it may run, so the mark
// comes from the transport's identity. The format is stored in the database and must not change.
func (om *outcomeMapper) gaveUpMark(d *settlement.Delivery) []byte {
	if !om.rules.keepOrder || d.Replayed || len(d.Identity) == 0 {
		return nil
	}
	return append(fmt.Appendf(nil, "%q %q gave up %x ", om.subscription.endpoint.name, om.subscription.name, d.Identity), d.Message.Payload...)
}

// markIfGivenUp commits the gaveUpMark of a message whose result ends its retries. During an outage
// it snoozes the message instead.
func (om *outcomeMapper) markIfGivenUp(ctx context.Context, d *settlement.Delivery, result *settlement.HandlerResult) {
	if !givesUp(d, result) {
		return
	}
	mark := om.gaveUpMark(d)
	if mark == nil {
		return
	}
	if err := om.commitMark(ctx, mark); err != nil {
		*result = om.outageResult(ctx, d, err)
	}
}

func givesUp(d *settlement.Delivery, result *settlement.HandlerResult) bool {
	switch result.Outcome.Kind {
	case core.OutcomeDrop, core.OutcomeDeadLetter:
		return result.Outcome.Cause != core.CauseUndecodable // that would only fail again
	case core.OutcomeRetry, core.OutcomeRetryAfter:
		return !result.Snooze && (result.Spent || d.Last)
	}
	return false
}

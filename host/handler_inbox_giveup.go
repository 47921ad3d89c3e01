// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
)

var errGaveUpBefore = errors.New("the message was redelivered after it had been given up, and later messages of its key may have run since")

// gaveUpMark returns the inbox mark for a message that was dead-lettered, dropped or skipped, or
// nil if it needs none. Under KeepOrder a redelivery must not run, because its effect would follow
// those of later messages of its key. A replay or a new publish may run, so the mark is built from
// the transport's message identity. The format is stored in the database and must not change.
func (om *outcomeMapper) gaveUpMark(d *settlement.Delivery) []byte {
	if !om.rules.keepOrder || d.Replayed || len(d.Identity) == 0 {
		return nil
	}
	return append(fmt.Appendf(nil, "%q %q gave up %x ", om.subscription.endpoint.name, om.subscription.name, d.Identity), d.Message.Payload...)
}

// markGivenUp records in the inbox that a message is about to be dead-lettered, dropped or skipped.
// It returns an error only if the message must wait for the database.
func (om *outcomeMapper) markGivenUp(ctx context.Context, d *settlement.Delivery, o core.Outcome) error {
	retried := o.Kind == core.OutcomeRetry || o.Kind == core.OutcomeRetryAfter
	mark := om.gaveUpMark(d)
	if mark == nil || o.Cause == core.CauseUndecodable && !retried { // an undecodable message needs no mark: its redelivery cannot run either
		return nil
	}
	return om.commitMark(ctx, mark)
}

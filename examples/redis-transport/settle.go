// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

// maxSettle limits the verdicts per script call, because a script blocks the server.
const maxSettle = 512

// handle identifies one delivery of an entry. It stays valid after its consumer has closed.
type handle struct {
	consumer *consumer
	id       string
	count    int64
}

// Settle passes verdicts to settle.lua. Requeues and extensions set the entry's idle time, because an
// entry is redelivered when its idle time reaches the setting hold.
func (s *session) Settle(ctx context.Context, verdicts []pluginapi.Verdict, fail func(i int, err error)) {
	first := 0
	for part := range slices.Chunk(verdicts, maxSettle) {
		c := part[0].Handle.(handle).consumer
		args := []any{c.group, s.settings.DeleteAcked}
		for _, v := range part {
			var step any = "ack"
			if v.Kind != core.VerdictAck { // a requeue sets only Delay, and an extension only Hold
				step = (c.hold - v.Delay - v.Hold).Milliseconds()
			}
			h := v.Handle.(handle)
			args = append(args, h.consumer.name, h.id, h.count, step, v.Kind == core.VerdictRequeue)
		}
		found, err := settleScript.Run(ctx, s.client, []string{c.stream}, args...).Int64Slice()
		if err == nil && len(found) != len(part) {
			err = errReply
		}
		for i, v := range part {
			switch {
			case err != nil:
				fail(first+i, s.classify(err))
			case found[i] == 0:
				fail(first+i, driver.ErrStale)
			case v.Kind == core.VerdictRequeue:
				v.Handle.(handle).consumer.scanAfter(v.Delay)
			}
		}
		first += len(part)
	}
}

// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"encoding/json"

	"github.com/longshore-go/longshore/pluginapi"
)

// isReplyToTemporaryQueue reports whether out is a reply to the server-named queue in its own
// request's reply-to. The carry says so, because journals store it with a request or a reply.
func isReplyToTemporaryQueue(out *pluginapi.Outgoing) bool {
	if out.Purpose != pluginapi.PurposeReply || len(out.Carry) == 0 {
		return false
	}
	var request carry
	err := json.Unmarshal(out.Carry, &request)
	return err == nil && request.ReplyQueue == out.Message.Name
}

// dropReply finishes a reply whose requester has gone. A refusal would make the host run the handler
// again, or keep the reply in the outbox forever.
func (s *session) dropReply(p *publication) {
	s.log.Warn("reply dropped: the requester's temporary queue is gone", "code", "L-REPLY",
		"reply", p.key, "correlation_id", p.message.CorrelationId, "fix", "raise the requester's timeout, or reply sooner")
	p.done(p.index, pluginapi.Receipt{Status: pluginapi.ReceiptConfirmed, Unrouted: true})
}

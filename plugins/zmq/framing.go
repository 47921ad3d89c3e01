// SPDX-License-Identifier: Apache-2.0

package zmq

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/zmq/internal/message"
	"github.com/longshore-go/longshore/plugins/zmq/internal/peering"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

var framings = map[string]message.Framing{
	settings.FramingHeaders:   message.Headers,
	settings.FramingRaw:       message.Raw,
	settings.FramingTopic:     message.Topic,
	settings.FramingMultipart: message.Multipart,
}

// prepare validates m and converts it to the framing for its route.
func (e *endpoint) prepare(m *pluginapi.Outgoing, via route) (*core.Message, *core.Fault) {
	name := m.Message.Name
	switch size := m.Message.Size(); {
	case m.DeliverAfter > 0:
		return nil, fault.Permanent(core.FaultUnsupported, "%s: ZeroMQ cannot deliver a message later; remove the delay or add a journal", fault.PublishTo(name))
	case int64(size) > e.settings.MaxMessage:
		return nil, fault.Permanent(core.FaultTooLarge, "%s: payload and headers have %d bytes; the limit (max_message) is %d", fault.PublishTo(name), size, e.settings.MaxMessage)
	case via == routeLoopback, !e.framing.Plain(): // the loopback queue keeps headers in every framing
		return message.Headers.Prepare(&m.Message, name)
	case m.Purpose == pluginapi.PurposeRetry:
		return nil, fault.Permanent(core.FaultUnsupported, "%s: framing %s has no headers, which retries need for the attempt count; send retries to another endpoint",
			fault.PublishTo(name), e.settings.Framing)
	case via == routeReply:
		name = message.ReplyName
	// Only a message that the host forwards can have headers here. For other publishes,
	// the host refuses headers that the framing cannot carry.
	case len(m.Message.Headers) > 0:
		e.warnHeadersOnce.Do(func() {
			e.log.Warn("this framing cannot carry headers; messages are sent without them", "framing", e.settings.Framing)
		})
	}
	return e.framing.Prepare(&m.Message, name)
}

// warnMisframed logs that a message does not fit the default framing.
func (e *endpoint) warnMisframed(p *peering.Peer, frames int) {
	if n := e.misframedLog.Allow(); n > 0 {
		e.log.Warn("message does not match the default framing", "peer", p.Remote, "frames", frames, "fix", message.FramingFix, "times", n)
	}
}

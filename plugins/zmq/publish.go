// SPDX-License-Identifier: Apache-2.0

package zmq

import (
	"context"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/zmq/internal/message"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
)

// Publish sends messages in order. It never blocks; a message that waits for a peer
// gets its receipt later. A queue message is confirmed once the operating system has
// all of it. Fan-out messages, replies and loopback messages are confirmed once they
// are queued.
func (c *conn) Publish(_ context.Context, msgs []pluginapi.Outgoing, done func(i int, r pluginapi.Receipt)) {
	s := c.socketForSend()
	for i := range msgs {
		f := c.checkSocket(s, fault.PublishTo(msgs[i].Message.Name))
		if f == nil {
			f = s.publish(&msgs[i], sendqueue.Ticket{Done: done, Index: i})
		}
		if f != nil {
			done(i, pluginapi.Refused(f))
		}
	}
}

// publish sends one message. If it returns a fault, the ticket is not completed.
func (s *socket) publish(m *pluginapi.Outgoing, t sendqueue.Ticket) *core.Fault {
	via, refused := s.endpoint.routeFor(s.subName, m.Message.Name)
	if refused == nil && via == routeRequest {
		refused = requestsOnlyRefusal(m.Message.Name)
	}
	if refused != nil {
		return refused.fault(fault.PublishTo(m.Message.Name))
	}
	out, f := s.endpoint.prepare(m, via)
	switch {
	case f != nil:
		return f
	case via == routeLoopback:
		if f := s.intake.PublishLoopback(m.Message, m.Purpose); f != nil {
			return f
		}
		t.Done(t.Index, pluginapi.Confirmed())
	case via == routeReply:
		to, envelope, _ := message.ParseReplyAddress(m.Message.Name)
		s.router.Publish(to, envelope, out, t)
	case s.pub != nil:
		s.pub.Publish(out, t)
	default:
		s.push.Publish(out, t)
	}
	return nil
}

// SPDX-License-Identifier: Apache-2.0

package outbox

import (
	"fmt"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

// refusals classifies PUBACK and PUBREC reason codes. "Not authorized" is transient,
// because brokers also send it while a token is renewed or their ACL backend is down.
var refusals = map[byte]struct {
	code      core.FaultCode
	transient bool
	fix       string
}{
	packet.CodeError:          {core.FaultUnavailable, true, "check the broker's log"},
	packet.CodeImplementation: {core.FaultUnavailable, true, "check the broker's log"},
	packet.CodeNotAuthorized:  {core.FaultDenied, true, "allow the user or the client id to publish to it"},
	packet.CodeTopicInvalid:   {core.FaultInvalid, false, "use a topic that the broker accepts"},
	packet.CodeIDInUse:        {core.FaultConflict, true, "give each instance its own client_id"},
	packet.CodeTooLarge:       {core.FaultTooLarge, false, "shorten it, or raise the broker's limit"},
	packet.CodeQuota:          {core.FaultExhausted, true, "raise the broker's quota, or publish less"},
	packet.CodePayloadFormat:  {core.FaultInvalid, false, "send text as UTF-8, or another content-type"},
}

func refusal(e *entry, a *packet.Ack) *core.Fault {
	f := &core.Fault{Code: core.FaultInternal}
	if r, ok := refusals[a.Code]; ok {
		f.Code, f.Transient = r.code, r.transient
		f.Diagnostics = []core.Diagnostic{{Fix: r.fix}}
	}
	f.Message = fmt.Sprintf("%s: the broker refused it: %s", fault.PublishTo(e.post.Message.Name), packet.Describe(a.Code))
	if a.Reason != "" {
		f.Message += fmt.Sprintf(", %.200q", a.Reason)
	}
	return f
}

// checkLimits returns a fault if e exceeds the limits from CONNACK.
func (o *Outbox) checkLimits(e *entry) *core.Fault {
	s, p := &o.server, &e.post
	var what, fix string
	switch {
	case p.QoS > s.MaximumQoS:
		what, fix = fmt.Sprintf("QoS %d exceeds the broker's maximum of %d", p.QoS, s.MaximumQoS), fmt.Sprintf("publish with qos %d", s.MaximumQoS)
	case p.Retain && s.NoRetain:
		what, fix = "the broker does not support retained messages", "publish without retain"
	case s.MaxPacket > 0 && e.size > s.MaxPacket:
		return tooLarge(p.Message.Name, e.size, s.MaxPacket, "")
	default:
		return nil
	}
	f := fault.Permanent(core.FaultUnsupported, "%s: %s", fault.PublishTo(p.Message.Name), what)
	f.Diagnostics = []core.Diagnostic{{Fix: fix}}
	return f
}

func tooLarge(name string, size, limit int, setting string) *core.Fault {
	whose, fix := "the broker's limit", "shorten the message, or raise the limit of the broker"
	if setting != "" {
		whose, fix = "the limit ("+setting+")", "shorten the message, or raise "+setting
	}
	f := fault.Permanent(core.FaultTooLarge, "%s: a packet of %d bytes, %s is %d", fault.PublishTo(name), size, whose, limit)
	f.Diagnostics = []core.Diagnostic{{Fix: fix}}
	return f
}

func sessionLost(e *entry) *core.Fault {
	return &core.Fault{
		Code: core.FaultUnavailable, Transient: true,
		Message: fault.PublishTo(e.post.Message.Name) + ": the session was lost before the broker confirmed the message," +
			" which may have arrived; it is not resent, because QoS 2 forbids duplicates",
		Diagnostics: []core.Diagnostic{{Fix: "set session_expiry, so that the broker keeps the session over a reconnect"}},
	}
}

func returning(name string) *core.Fault {
	return fault.Transient(core.FaultConflict, "wait for the redelivery",
		"%s: the session was resumed, so the original is redelivered; the copy was not sent", fault.PublishTo(name))
}

// because wraps the given cause as a publish fault for p. After Fail, the fault of a copy is permanent.
// Retries would only delay the shutdown, and the original message is treated the same either way.
func (o *Outbox) because(p *Post, why *core.Fault) *core.Fault {
	f := fault.Wrap(fault.PublishTo(p.Message.Name), why)
	f.Transient = f.Transient && (o.failed == nil || !p.Copy)
	return f
}

// expire returns the receipt of an expired message. A retry copy or forwarded message is confirmed, since
// the broker would have dropped its original too and retrying cannot help.
func (o *Outbox) expire(e *entry) pluginapi.Receipt {
	name := e.post.Message.Name
	switch {
	case e.post.Copy, e.post.DropIfExpired:
		o.expired.note(name)
		o.c.Lost.Add(1)
		return pluginapi.Confirmed()
	case e.maybe:
		return pluginapi.Unknown(fault.Permanent(core.FaultTimeout,
			"%s: the session was lost before the broker confirmed the message, which has expired since", fault.PublishTo(name)))
	default:
		f := fault.Permanent(core.FaultTimeout, "%s: it expired before it could be sent", fault.PublishTo(name))
		f.Diagnostics = []core.Diagnostic{{Fix: "allow a longer expiry"}}
		return pluginapi.Refused(f)
	}
}

// unsent returns the receipt for a message that was not confirmed: "refused" if the broker cannot have
// it, and "unknown" otherwise.
func (o *Outbox) unsent(e *entry, why *core.Fault) pluginapi.Receipt {
	f := o.because(&e.post, why)
	if e.maybe || e.rel {
		f.Message += "; the broker had not confirmed the message, which may have arrived"
		return pluginapi.Unknown(f)
	}
	f.Message += "; the message was not sent"
	return pluginapi.Refused(f)
}

const noticeEvery = time.Second

// notice counts expired messages for a rate-limited warning.
type notice struct {
	count  int
	name   string
	logged time.Time
}

func (n *notice) note(name string) { n.count, n.name = n.count+1, name }

func (n *notice) due() bool { return n.count > 0 && time.Since(n.logged) >= noticeEvery }

func (n *notice) take(all bool) notice {
	if !n.due() && !all {
		return notice{}
	}
	logged := *n
	n.count, n.logged = 0, time.Now()
	return logged
}

func (o *Outbox) logExpired(n notice) {
	if n.count > 0 {
		o.c.Log.Warn("expired messages were not sent", "count", n.count, "topic", n.name)
	}
}

// SPDX-License-Identifier: Apache-2.0

// Package message converts between messages and PUBLISH packets, compatibly with
// RustStream. content-type, reply-to and correlation-id map to MQTT properties. Other
// headers are user properties.
package message

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/topic"
)

// MaxHeaders limits the headers of one message.
const MaxHeaders = packet.MaxUserProperties

// Headers that report a delivery's RETAIN and DUP flags. They are never published.
const (
	Retained    = "mqtt-retained"
	Redelivered = "mqtt-redelivered"
)

const (
	contentType   = "content-type"
	replyTo       = "reply-to"
	correlationID = "correlation-id"
)

// kind says how a header maps to MQTT.
type kind byte

const (
	kindUser kind = iota
	kindContentType
	kindReplyTo
	kindCorrelationID
	kindFlag
	kinds
)

func kindOf(name string) kind {
	is := func(reserved string) bool { return len(name) == len(reserved) && strings.EqualFold(name, reserved) }
	switch {
	case is(contentType):
		return kindContentType
	case is(replyTo):
		return kindReplyTo
	case is(correlationID):
		return kindCorrelationID
	case is(Retained), is(Redelivered):
		return kindFlag
	}
	return kindUser
}

// Check returns a fault if m cannot be published. It rejects control characters, which
// make brokers disconnect.
func Check(m *core.Message) *core.Fault { return check(m, true) }

// CheckCopy is a lenient Check for a message that the same broker has delivered.
func CheckCopy(m *core.Message) *core.Fault { return check(m, false) }

func check(m *core.Message, strict bool) *core.Fault {
	checkTopic := topic.CheckTopic
	if !strict {
		checkTopic = topic.CheckDelivered
	}
	if d := checkTopic(m.Name); d != nil {
		return refusal(core.FaultInvalid, m, d.Message, d.Fix)
	}
	if len(m.Headers) > MaxHeaders {
		return refusal(core.FaultTooLarge, m, fmt.Sprintf("%d headers, the limit is %d", len(m.Headers), MaxHeaders), "send fewer headers")
	}
	var seen [kinds]bool
	for i := range m.Headers {
		h := &m.Headers[i]
		k := kindOf(h.Name)
		if k == kindFlag {
			continue
		}
		if f := checkHeader(m, h, k, strict); f != nil {
			return f
		}
		if k != kindUser && seen[k] {
			return refusal(core.FaultInvalid, m, fmt.Sprintf("header %q is repeated, but MQTT allows only one", h.Name), "remove one")
		}
		seen[k] = true
	}
	return nil
}

func checkHeader(m *core.Message, h *core.Header, k kind, strict bool) *core.Fault {
	refuse := func(code core.FaultCode, reason, fix string) *core.Fault {
		return refusal(code, m, fmt.Sprintf("header %.80q: %s", h.Name, reason), fix)
	}
	if n := max(len(h.Name), len(h.Value)); n > packet.MaxString {
		return refuse(core.FaultTooLarge, fmt.Sprintf("%d bytes, the limit is %d", n, packet.MaxString), "shorten it")
	}
	const encode = "remove the header, or encode it with base64"
	if reason := textProblem(h.Name, strict); reason != "" {
		return refuse(core.FaultInvalid, "the name "+reason, encode)
	}
	if k == kindCorrelationID {
		return nil
	}
	if reason := textProblem(string(h.Value), strict); reason != "" {
		return refuse(core.FaultInvalid, "the value "+reason, encode)
	}
	if strict && k == kindReplyTo && (len(h.Value) == 0 || bytes.ContainsAny(h.Value, "+#")) {
		return refuse(core.FaultInvalid, fmt.Sprintf("%.80q is not a topic", h.Value), "name one topic without wildcards")
	}
	return nil
}

func textProblem(s string, strict bool) string {
	if !validText(s) {
		return "is not UTF-8, or has a null character"
	}
	if reason := topic.Unfit(s); strict && reason != "" {
		return "has " + reason
	}
	return ""
}

func refusal(code core.FaultCode, m *core.Message, reason, fix string) *core.Fault {
	f := fault.Permanent(code, "%s: %s", fault.PublishTo(m.Name), reason)
	f.Diagnostics = []core.Diagnostic{{Fix: fix}}
	return f
}

// SPDX-License-Identifier: Apache-2.0

package message

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/eclipse/paho.golang/packets"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/internal/fault"
)

// Decode converts a PUBLISH. The headers are the user properties in order, then
// content-type, reply-to and correlation-id, then the flags. A user property with
// one of those three names counts only if the MQTT property is absent.
//
// If it returns a fault, the message still has its topic, payload and valid headers.
func Decode(p *packets.Publish) (core.Message, *core.Fault) {
	m, props := core.Message{Name: p.Topic, Payload: p.Payload}, p.Properties
	if len(props.User) > MaxHeaders {
		return m, undecodable(core.FaultTooLarge, p, fmt.Sprintf("more than %d user properties", MaxHeaders))
	}
	var f *core.Fault
	add := func(k kind, h packets.User) {
		if validText(h.Key) && (k == kindCorrelationID || validText(h.Value)) {
			m.Headers = append(m.Headers, core.Header{Name: h.Key, Value: []byte(h.Value)})
		} else if f == nil {
			f = undecodable(core.FaultInvalid, p, fmt.Sprintf("property %.80q is not UTF-8, or has a null character: %.80q", h.Key, h.Value))
		}
	}
	var fallback [kinds]packets.User
	for _, u := range props.User {
		if k := kindOf(u.Key); k == kindUser {
			add(k, u)
		} else {
			fallback[k] = u
		}
	}
	for k, h := range [...]packets.User{
		kindContentType:   {Key: contentType, Value: props.ContentType},
		kindReplyTo:       {Key: replyTo, Value: props.ResponseTopic},
		kindCorrelationID: {Key: correlationID, Value: string(props.CorrelationData)},
	} {
		if h.Value == "" {
			h = fallback[k]
		}
		if h.Key != "" {
			add(kind(k), h)
		}
	}
	if p.Retain {
		add(kindFlag, packets.User{Key: Retained, Value: "true"})
	}
	if p.Duplicate {
		add(kindFlag, packets.User{Key: Redelivered, Value: "true"})
	}
	return m, f
}

func undecodable(code core.FaultCode, p *packets.Publish, reason string) *core.Fault {
	return fault.Permanent(code, "decode a message on topic %.200q: %s", p.Topic, reason)
}

// validText reports whether s is a legal MQTT string (section 1.5.4).
func validText(s string) bool { return utf8.ValidString(s) && !strings.Contains(s, "\x00") }

// SPDX-License-Identifier: Apache-2.0

package sqs

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/core"
)

// The headers of an unwrapped SNS notification. The host's inbox detects duplicates by notificationHeader.
const (
	notificationHeader = "sns-message-id"
	topicHeader        = "sns-topic-arn"
	subjectHeader      = "sns-subject"
)

// decode is the inverse of the function encode. If decoding fails, it returns the raw body and attributes.
func (m *message) decode(from address) (core.Message, *core.Fault) {
	decoded := core.Message{Payload: []byte(m.body)}
	for _, name := range slices.Sorted(maps.Keys(m.attributes)) {
		decoded.Headers = append(decoded.Headers, core.Header{Name: name, Value: []byte(m.attributes[name].Value)})
	}
	fault := m.unpack(&decoded)
	// A FIFO queue orders by group, so the group overrides a different key header from another producer.
	key := decoded.Headers.Value(keyHeader)
	hasGroup := m.group != "" && !strings.HasPrefix(m.group, unkeyedPrefix)
	if hasGroup && (key == "" || from.isFIFO() && toID(key) != m.group) {
		decoded.Headers = append(decoded.Headers, core.Header{Name: keyHeader, Value: []byte(m.group)})
	}
	return decoded, fault
}

// unpack removes the transport's own attributes from a decoded message, and restores the data that they describe.
func (m *message) unpack(decoded *core.Message) *core.Fault {
	packed, err := core.DecodeHeaders(m.attributes[headersAttribute].Value)
	if err != nil {
		return undecodable(headersAttribute, err)
	}
	switch encoding := m.attributes[encodingAttribute].Value; {
	case encoding == "":
	case encoding == emptyEncoding && m.body == emptyBody:
		decoded.Payload = []byte{}
	case encoding == base64Encoding:
		payload, err := base64.StdEncoding.DecodeString(m.body)
		if err != nil {
			return undecodable(encodingAttribute, err)
		}
		decoded.Payload = payload
	default:
		return undecodable(encodingAttribute, fmt.Errorf("%.40q is unknown or does not match the body", encoding))
	}
	isOwn := func(h core.Header) bool { return h.Name == headersAttribute || h.Name == encodingAttribute }
	decoded.Headers = append(slices.DeleteFunc(decoded.Headers, isOwn), packed...)
	return nil
}

func undecodable(name string, err error) *core.Fault {
	return &core.Fault{Code: core.FaultInvalid, Message: fmt.Sprintf("apply the attribute %s: %v; correct or remove it in the producer", name, err)}
}

// unwrapSNS returns the message inside an SNS notification, or m if it is not a notification.
func unwrapSNS(m message) message {
	var envelope struct {
		Type, MessageID, TopicARN, Subject string
		Message                            *string
		MessageAttributes                  map[string]attribute
	}
	err := json.Unmarshal([]byte(m.body), &envelope)
	if err != nil || envelope.Type != "Notification" || envelope.TopicARN == "" || envelope.Message == nil {
		return m
	}
	inner := message{body: *envelope.Message, attributes: maps.Clone(m.attributes), group: m.group}
	if envelope.Subject != "" {
		inner.attributes[subjectHeader] = attributeOf(envelope.Subject)
	}
	for name, a := range envelope.MessageAttributes {
		if a.isBinary() {
			value, err := base64.StdEncoding.DecodeString(a.Value)
			if err != nil {
				return m
			}
			a.Value = string(value)
		}
		inner.attributes[name] = a
	}
	// Overwrite any SNS headers that the publisher has passed on from an earlier notification.
	inner.attributes[topicHeader] = attributeOf(envelope.TopicARN)
	if envelope.MessageID != "" {
		inner.attributes[notificationHeader] = attributeOf(envelope.MessageID)
	}
	return inner
}

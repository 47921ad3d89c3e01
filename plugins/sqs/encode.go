// SPDX-License-Identifier: Apache-2.0

package sqs

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

const (
	keyHeader = "partition-key"
	// unkeyedPrefix starts the group ID of a message without a key. On a FIFO queue, each such message has its own group.
	unkeyedPrefix = "longshore-unkeyed-"

	// headersAttribute holds the headers that cannot be attributes; see core.Headers.Encode.
	headersAttribute = "longshore.headers"
	// encodingAttribute names the body's encoding, if the body is not the payload itself.
	encodingAttribute = "longshore.encoding"
	// groupCarry is the key in a delivery's Carry for its group on a standard (fair) queue. No attribute has this name.
	groupCarry     = "AWS.MessageGroupId"
	base64Encoding = "base64"
	emptyEncoding  = "empty"
	emptyBody      = "-"
)

func encode(out *pluginapi.Outgoing, to address) (message, error) {
	m := message{body: string(out.Message.Payload), attributes: make(map[string]attribute), delay: seconds(out.DeliverAfter)}
	switch {
	case m.body == "":
		m.body = emptyBody
		m.attributes[encodingAttribute] = attribute{stringType, emptyEncoding}
	case !isText(m.body):
		m.body = base64.StdEncoding.EncodeToString(out.Message.Payload)
		m.attributes[encodingAttribute] = attribute{stringType, base64Encoding}
	}
	// Refuse the message rather than pack its extra headers into one attribute. A filter policy cannot see packed
	// headers, so SNS would silently drop the message.
	if n, room := len(out.Message.Headers), maxAttributes-len(m.attributes); to.isTopic && n > room {
		return m, &core.Fault{Code: core.FaultTooLarge, Message: fmt.Sprintf(
			"publish to %s: the message has %d headers, and a topic has room for %d with this payload; send fewer", to.name, n, room)}
	}
	m.addHeaders(out.Message.Headers)
	m.restore(out.Carry)
	if to.isFIFO() {
		m.dedupID = toID(cmp.Or(out.DedupID, rand.Text()))
		// A duplicate needs the same group, because a queue can deduplicate within each group.
		m.group = toID(cmp.Or(out.Message.Headers.Value(keyHeader), unkeyedPrefix+hash(m.dedupID)))
	}
	if size := m.size(); size > maxBytes {
		return m, &core.Fault{Code: core.FaultTooLarge, Message: fmt.Sprintf(
			"publish to %s: the encoded message has %d bytes, and AWS allows %d; send less, or a reference to the data", to.name, size, maxBytes)}
	}
	return m, nil
}

// shorterForms returns versions of a dead letter with fewer headers about its failure, longest first. The
// host also shortens dead letters to the limits that it knows, but a queue's owner can set a lower limit.
func shorterForms(out pluginapi.Outgoing, to address) (forms []*message) {
	for _, names := range [][]string{
		{core.StackHeader, core.ReasonHeader},
		{core.EndpointHeader, core.SubscriptionHeader, core.TypeHeader, core.AttemptsHeader, core.TimeHeader, core.ErrorHeader, core.FirstFailureHeader},
	} {
		out.Message.Headers = out.Message.Headers.Without(names...)
		if m, err := encode(&out, to); err == nil {
			forms = append(forms, &m)
		}
	}
	return forms
}

// addHeaders adds headers as attributes while AWS's limits allow, and packs the rest into headersAttribute.
func (m *message) addHeaders(headers core.Headers) {
	uses := map[string]int{headersAttribute: 1, encodingAttribute: 1}
	for _, h := range headers {
		uses[strings.ToLower(h.Name)]++
	}
	var packed core.Headers
	for i, h := range headers {
		free := maxAttributes - len(m.attributes)
		if len(packed) > 0 || i < len(headers)-1 {
			free-- // reserve one attribute for headersAttribute
		}
		switch value := string(h.Value); {
		case free == 0, value == "", uses[strings.ToLower(h.Name)] > 1, !isAttributeName(h.Name):
			packed = append(packed, h)
		default:
			m.attributes[h.Name] = attributeOf(value)
		}
	}
	if len(packed) > 0 {
		m.attributes[headersAttribute] = attribute{stringType, packed.Encode()}
	}
}

func attributeOf(value string) attribute {
	if isText(value) {
		return attribute{stringType, value}
	}
	return attribute{binaryType, value}
}

// carry returns a delivery's Carry. It holds the attribute types that attributeOf would not choose, such as Number,
// because SNS filters depend on them. Each type has a hash of its value. It also holds the group on a fair queue.
func (m *message) carry(from address) []byte {
	typed := make(map[string]attribute)
	if m.group != "" && !from.isFIFO() {
		typed[groupCarry] = attribute{Value: m.group}
	}
	for name, a := range m.attributes {
		if a != attributeOf(a.Value) {
			typed[name] = attribute{a.Type, hash(a.Value)}
		}
	}
	if len(typed) == 0 {
		return nil
	}
	carry, _ := json.Marshal(typed) // marshaling strings cannot fail
	return carry
}

// restore gives a republished message its original group, and the original types of its unchanged attributes.
func (m *message) restore(carry []byte) {
	var typed map[string]attribute
	if json.Unmarshal(carry, &typed) != nil {
		return
	}
	m.group = typed[groupCarry].Value
	for name, original := range typed {
		if a, ok := m.attributes[name]; ok && hash(a.Value) == original.Value {
			m.attributes[name] = attribute{original.Type, a.Value}
		}
	}
}

// toID returns s if AWS accepts it as a group or deduplication ID, and otherwise its hash.
func toID(s string) string {
	if validID.MatchString(s) {
		return s
	}
	return hash(s)
}

func hash(s string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(s))) }

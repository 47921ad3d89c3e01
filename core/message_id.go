// SPDX-License-Identifier: Apache-2.0

package core

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strings"
)

const (
	// IDHeader is the header in which a producer can set [Message.ID]. longshore adds it only
	// to messages that go through the outbox.
	IDHeader = "message-id"
	// FailedSpanHeader holds the W3C traceparent of the attempt that produced a retry copy or
	// dead letter. It is added only while tracing.
	FailedSpanHeader = "x-longshore-failed-span"
)

// maxIDBytes limits the length of an ID that a producer sets, because the ID appears in
// log records.
const maxIDBytes = 128

// perDeliveryHeaders lists the headers that Message.ID does not hash. The host or a
// transport adds or rewrites them, so they differ between the deliveries of one
// message.
var perDeliveryHeaders = []string{
	CountHeader,
	"stream-sequence", // the file and pipe transports give each published message a new number
	"reply-to",        // the ZeroMQ transport sets it to the sender's connection
	"mqtt-redelivered", "mqtt-retained",
	"Nats-Msg-Id",                     // the NATS transport sets it to a copy's or dead letter's deduplication id
	"REAL_TOPIC", "ORIGIN_MESSAGE_ID", // Pulsar adds these to dead letters
}

// ID identifies a message in logs, spans and stored dead letters. It is the same for the
// message's redeliveries, retry copies and dead letter.
//
// It is the value of [IDHeader] if that is one line of at most 128 bytes. Otherwise it is a
// hash of the payload and the application's headers, so identical messages share an ID.
// Unlike a generated ID, a hash leaves the bytes on the wire unchanged.
// Headers that describe a delivery, such as mqtt-redelivered, are not hashed. The hash changes
// if a copy or dead letter goes to a destination that cannot carry the headers as they are.
func (m Message) ID() string {
	if id, _ := m.Headers.Get(IDHeader); len(id) > 0 && len(id) <= maxIDBytes && isTextValue(id) {
		return string(id)
	}
	var parts []string
	for _, h := range m.Headers {
		if !isReservedName(h.Name) && !containsName(h.Name, perDeliveryHeaders) {
			parts = append(parts, strings.ToLower(h.Name)+":"+string(h.Value))
		}
	}
	slices.Sort(parts) // ignore header order, which some transports change
	payload := sha256.Sum256(m.Payload)
	all := payload[:]
	for _, part := range parts {
		all = append(binary.AppendUvarint(all, uint64(len(part))), part...)
	}
	sum := sha256.Sum256(all)
	return hex.EncodeToString(sum[:8])
}

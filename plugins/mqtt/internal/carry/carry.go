// SPDX-License-Identifier: Apache-2.0

// Package carry encodes the MQTT metadata that is attached to a delivery. The host passes it back when it
// publishes a copy, dead letter or forward. Journals store it, so the layout is fixed.
package carry

import (
	"crypto/rand"
	"encoding/binary"
	"math"
	"time"
)

const version = 1

// Instance identifies one session in one process.
type Instance [8]byte

// NewInstance returns a random instance.
func NewInstance() Instance {
	var i Instance
	_, _ = rand.Read(i[:]) // never fails
	return i
}

// Carry describes the origin of a delivery.
type Carry struct {
	Instance Instance
	Serial   uint64 // the message's number in its session; unlike ID, it is never reused
	ID       uint16 // packet identifier; 0 at QoS 0
	QoS      byte
	Deadline int64 // expiry in Unix milliseconds, or 0
}

// Expiry returns the remaining lifetime, rounded up. ok is false if it is unlimited.
func (c *Carry) Expiry(now time.Time) (seconds uint32, ok bool) {
	if c.Deadline == 0 {
		return 0, false
	}
	left := c.Deadline - now.UnixMilli()
	if left <= 0 {
		return 0, true
	}
	return uint32(min((left-1)/1000+1, math.MaxUint32)), true
}

// Field offsets in the encoding.
const (
	atInstance = 1
	atQoS      = atInstance + len(Instance{})
	atID       = atQoS + 1
	atSerial   = atID + 2
)

// Size is the maximum length of an encoded carry, in bytes.
const Size = atSerial + 2*binary.MaxVarintLen64

// Append appends the encoding of c.
func Append(dst []byte, c *Carry) []byte {
	dst = append(dst, version)
	dst = append(dst, c.Instance[:]...)
	dst = append(dst, c.QoS)
	dst = binary.BigEndian.AppendUint16(dst, c.ID)
	dst = binary.AppendUvarint(dst, c.Serial)
	return binary.AppendUvarint(dst, uint64(max(c.Deadline, 0)))
}

// Parse decodes a carry. It reports false for another transport's data.
func Parse(b []byte) (c Carry, ok bool) {
	if len(b) < atSerial || b[0] != version || b[atQoS] > 2 {
		return Carry{}, false
	}
	c.Instance = Instance(b[atInstance:atQoS])
	c.QoS, c.ID = b[atQoS], binary.BigEndian.Uint16(b[atID:])
	rest := b[atSerial:]
	serial, n := binary.Uvarint(rest)
	if n <= 0 {
		return Carry{}, false
	}
	deadline, m := binary.Uvarint(rest[n:])
	if m <= 0 || n+m != len(rest) || deadline > math.MaxInt64 {
		return Carry{}, false
	}
	c.Serial, c.Deadline = serial, int64(deadline)
	return c, true
}

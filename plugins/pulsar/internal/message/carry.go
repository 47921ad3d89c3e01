// SPDX-License-Identifier: Apache-2.0

package message

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"math"
	"strings"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/topic"
)

// A carry holds the fields that a dead letter needs from the original message. Journals store
// it, so the layout is fixed: carryPrefix, the id, the event time as a uvarint, and
// the length-prefixed topic, key and ordering key.
const (
	carryPrefix   = "P\x01"
	maxCarriedKey = 64 << 10 // the longest key that a carry stores; a longer one is kept only in its header
)

func appendCarry(dst []byte, m lib.Message, name string, id topic.ID) []byte {
	dst = topic.AppendID(append(dst, carryPrefix...), id)
	dst = binary.AppendUvarint(dst, uint64(max(m.EventTime().UnixMilli(), 0)))
	for _, s := range [...]string{name, m.Key(), m.OrderingKey()} {
		if len(s) > maxCarriedKey {
			s = ""
		}
		dst = append(binary.AppendUvarint(dst, uint64(len(s))), s...)
	}
	return dst
}

// restoreCarry gives a dead letter its original's keys, event time and origin. It
// ignores the carries of other transports.
func restoreCarry(out *lib.ProducerMessage, carry []byte) {
	b, ok := bytes.CutPrefix(carry, []byte(carryPrefix))
	if !ok {
		return
	}
	id, b, ok := topic.CutID(b)
	eventTime, n := binary.Uvarint(b)
	if !ok || n <= 0 || eventTime > math.MaxInt64 {
		return
	}
	b = b[n:]
	var name, key, orderingKey string
	for _, s := range []*string{&name, &key, &orderingKey} {
		size, n := binary.Uvarint(b)
		if n <= 0 || size > uint64(len(b)-n) {
			return
		}
		*s, b = string(b[n:][:size]), b[n:][size:]
	}
	if len(b) > 0 {
		return
	}
	out.Key, out.OrderingKey = cmp.Or(key, out.Key), cmp.Or(orderingKey, out.OrderingKey)
	if eventTime > 0 {
		out.EventTime = time.UnixMilli(int64(eventTime))
	}
	if strings.HasPrefix(name, "non-persistent://") {
		return // non-persistent messages have no ID, and their retry copies must keep the count header
	}
	maps.DeleteFunc(out.Properties, func(name, _ string) bool { return is(name, core.CountHeader) })
	for property, value := range map[string]string{RealTopic: name, OriginMessageID: id.String()} {
		if _, ok := out.Properties[property]; !ok {
			setProperty(out, property, value)
		}
	}
}

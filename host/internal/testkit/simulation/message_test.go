// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/memory"
)

const (
	typeHeader   = "event-type"
	outputHeader = "next-stop" // names the destination of a forward with a template
)

const (
	// backlogTime is when the backlog is published, in runs with the default durations.
	backlogTime = time.Second
	// largePayload is the padding of some messages, if the window has a byte limit.
	largePayload = 2 << 10
)

// The types of message. The last two have no handler.
const (
	placed     = "placed"
	paid       = "paid"
	unknown    = "unknown"
	unreadable = "unreadable" // the transport cannot parse it
)

// message is an input message of the simulated service.
type message struct {
	at        time.Duration
	offset    int // its index in plan.messages
	key       string
	version   int
	partition string
	kind      string
	padding   int
	delay     time.Duration // the delivery delay at the broker; order checks skip delayed messages
}

func (m message) name() string { return fmt.Sprintf("%s%d", m.key, m.version) }

func (m message) hasHandler() bool { return m.kind == placed || m.kind == paid }

// keyOf returns the key of the named message.
func keyOf(name string) string { return name[:1] }

// nameIn returns the message name in a payload. For an outbox message, that is the whole payload.
func nameIn(payload []byte) string {
	if rest, ok := bytes.CutPrefix(payload, []byte(`{"name":"`)); ok {
		payload, _, _ = bytes.Cut(rest, []byte(`"`))
	}
	return string(payload)
}

// isOutput reports whether a name is that of an application's event or an inbox handler's effect.
func isOutput(name string) bool { return strings.Contains(name, "-") }

// drawMessages returns bursts of messages, so that the hosts have some prefetched.
func (c config) drawMessages(d dice) (messages []message) {
	keys, partitions := d.of("keys").between(1, 6), d.of("partitions").between(1, 4)
	add := func(at time.Duration, d dice) {
		key := d.between(0, keys-1)
		messages = append(messages, message{at: at, key: string(rune('a' + key)), partition: fmt.Sprint("p", key%partitions)})
	}
	if c.Defaults {
		keys = pick(d.of("keys"), 4, 16)
		for i := range d.of("backlog").between(100, 200) {
			add(backlogTime+time.Duration(i), d.of("backlog key").at(i))
		}
	}
	for burst := range d.of("bursts").between(4, 8) + 2*c.Moves {
		b := d.at(burst)
		at := time.Duration(b.of("start").fraction() * float64(loadTime+time.Duration(c.Moves)*moveTime))
		longestGap := pick(b.of("gap"), time.Millisecond, 20*time.Millisecond, 400*time.Millisecond)
		for i := range b.of("size").between(2, 12) {
			at += b.of("gap").at(i).duration(longestGap/20, longestGap)
			add(at, b.of("key").at(i))
		}
	}
	slices.SortFunc(messages, func(a, b message) int { return cmp.Compare(a.at, b.at) })
	versions := make(map[string]int)
	for i := range messages {
		m := &messages[i]
		versions[m.key]++
		m.offset, m.version, m.kind = i, versions[m.key], c.drawType(d.of("type").at(i))
		if c.delaysMessages() && d.of("is delayed").at(i).chance(0.1) {
			m.delay = d.of("delay").at(i).duration(shortestMovedDelay, longestMovedDelay)
		}
		if c.WindowBytes > 0 || c.Budget > 0 {
			m.padding = pick(d.of("padding").at(i), 0, 0, largePayload)
		}
	}
	return messages
}

func (c config) drawType(d dice) string {
	switch {
	case c.Routing != "none" && d.of("unknown").chance(0.05):
		return unknown
	case c.Undecodable != "ignored" && d.of("unreadable").chance(0.01):
		return unreadable
	}
	return pick(d, placed, paid)
}

// encode returns a message as its producer sends it.
func (c config) encode(m message) memory.Message {
	out := memory.Message{Payload: fmt.Appendf(nil, `{"name":%q,"type":%q}%*s`, m.name(), m.kind, m.padding, ""), Scope: m.partition, DeliverAfter: m.delay}
	add := func(name, value string) {
		out.Headers = append(out.Headers, core.Header{Name: name, Value: []byte(value)})
	}
	if !c.NoKeyHeader {
		add("partition-key", m.key)
	}
	add(core.IDHeader, m.name())
	switch c.Routing {
	case "header", "func":
		add(typeHeader, m.kind)
	case "events":
		add("ce-specversion", "1.0")
		add("ce-source", "shop")
		add("ce-id", m.name())
		add("ce-type", m.kind)
	}
	if c.Output == "template" {
		add(outputHeader, outputQueue)
	}
	if m.kind == unreadable {
		out.Undecodable = &core.Fault{Code: core.FaultInvalid, Message: "the message is garbled"}
	}
	return out
}

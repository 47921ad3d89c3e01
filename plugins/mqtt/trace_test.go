// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mqtt_test

import (
	"fmt"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
)

// trace returns the service's packets since the broker last started. "out" marks a
// packet that the service sent, "in" one that it received. The broker's packet ids
// appear as "#7". The service's ids are numbered "@1", "@2" in order of first use.
func (s *service) trace() []string {
	var out []string
	own := map[string]string{}
	name := func(id string) string {
		if own[id] == "" {
			own[id] = fmt.Sprint("@", len(own)+1)
		}
		return own[id]
	}
	for _, line := range s.b.Lines() {
		direction, rest, ok := cutAny(line, "Received ", "Sending ")
		kind, rest, has := cutAny(rest, " from "+clientID+" (", " to "+clientID+" (")
		if !ok || !has || !strings.HasPrefix(kind, "PUB") {
			continue
		}
		way := "in "
		if direction == "Received " {
			way = "out "
		}
		text, id := packetOf(way+kind, rest)
		server := (way == "in ") == (kind == "PUBLISH" || kind == "PUBREL")
		switch {
		case id == "": // QoS 0 packets have no id
		case server:
			text += " #" + id
		default:
			text += " " + name(id)
		}
		out = append(out, text)
	}
	return out
}

// cutAny is like strings.Cut, but tries two separators in turn. If text starts with the separator, the
// first result is the separator instead of "".
func cutAny(text, first, second string) (before, after string, ok bool) {
	for _, word := range []string{first, second} {
		if before, after, ok := strings.Cut(text, word); ok {
			if before == "" {
				before = word
			}
			return before, after, true
		}
	}
	return "", "", false
}

// packetOf parses the parenthesized part of a Mosquitto log line: (d0, q1, r0, m1, 't', ... (5
// bytes)), (m1, rc0), (m1), (Mid: 1, RC:0) or (Mid: 1).
func packetOf(text, rest string) (packet, id string) {
	fields := strings.Split(rest, ", ")
	if !strings.HasSuffix(text, "PUBLISH") {
		id = strings.TrimRight(strings.TrimLeft(fields[0], "Mid: m"), ")")
		return text, id
	}
	text += " " + strings.Trim(fields[4], "'") + " " + fields[1]
	if fields[0] == "d1" {
		text += " dup"
	}
	if fields[2] == "r1" {
		text += " retain"
	}
	if fields[1] != "q0" {
		id = fields[3][1:]
	}
	return text, id
}

// expectInOrder checks that the trace has each packet exactly once, in this order. It may have others too.
func (s *service) expectInOrder(packets ...string) {
	s.t.Helper()
	trace := s.trace()
	last := -1
	for _, p := range packets {
		at := slices.Index(trace, p)
		if at < 0 || slices.Index(trace[at+1:], p) >= 0 || at < last {
			s.t.Errorf("%q is missing, duplicated, or too early; want in order\n%s\ngot\n%s\n%s",
				p, strings.Join(packets, "\n"), strings.Join(trace, "\n"), s.Log)
			return
		}
		last = at
	}
}

// countPackets counts the packets in the trace that start with prefix.
func (s *service) countPackets(prefix string) int {
	n := 0
	for _, p := range s.trace() {
		if strings.HasPrefix(p, prefix) {
			n++
		}
	}
	return n
}

// expectSent checks the complete list of packets that the service has sent.
func (s *service) expectSent(want ...string) {
	s.t.Helper()
	var got []string
	for _, p := range s.trace() {
		if strings.HasPrefix(p, "out ") {
			got = append(got, p)
		}
	}
	servicetest.Expect(s.t, "sent", got, want...)
}

// publishedBeforeAck checks that the first QoS 1 delivery on the source topic is acked only after the
// broker has confirmed its copy or dead letter on the destination topic.
func (s *service) publishedBeforeAck(from, to string) {
	s.t.Helper()
	s.expectInOrder("in PUBLISH "+from+" q1 #1", "out PUBLISH "+to+" q1 @1", "in PUBACK @1", "out PUBACK #1")
}

// SPDX-License-Identifier: Apache-2.0

package host

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/codec/cloudevent"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
)

// rewritesEvent reports whether a forward of e must be encoded again. An unchanged structured event
// keeps its bytes.
func (e *envelope) rewritesEvent() bool {
	return e.content.isEvent() && (!e.content.event.Structured || e.hasReplaced || e.newHeaders != nil)
}

// templateAttributes returns an event's attributes for a destination template, both under their
// received names and as ce- headers.
func (e *envelope) templateAttributes() core.Headers {
	if !e.content.isEvent() {
		return nil
	}
	return slices.Concat(e.headers(), e.content.unwrap(&e.message).Headers)
}

// forwardedEvent encodes m, an event in binary mode, for the Forward rule's destination.
func (om *outcomeMapper) forwardedEvent(e *envelope, m core.Message, to core.Destination) (core.Message, error) {
	event, data, err := cloudevent.Decode(m)
	if err != nil {
		return core.Message{}, fmt.Errorf("forward: %w", err)
	}
	m.Payload, event.Structured = data, e.content.event.Structured
	prefix := om.served.endpoint.run.byName[to.Endpoint].eventPrefix
	return event.Encode(m, prefix, &om.served.declared.Forward.Caps)
}

// withNumberedEventID appends "/n" to the id of an event in binary mode.
func withNumberedEventID(hs core.Headers, n int) core.Headers {
	if i := cloudevent.IDHeader(hs); i >= 0 {
		hs = slices.Clone(hs)
		hs[i].Value = fmt.Appendf(nil, "%s/%d", hs[i].Value, n)
	}
	return hs
}

// numberInheritedEventIDs adds a suffix to event IDs that a handler has copied from the received event.
// Otherwise a consumer's inbox could skip all but the first message to each destination as duplicates.
func numberInheritedEventIDs(publishes []settlement.Publish, received core.Headers) {
	inherited := cloudevent.IDHeader(received)
	if inherited < 0 {
		return
	}
	counts := make(map[core.Destination]int)
	for i := range publishes {
		p := &publishes[i]
		id := cloudevent.IDHeader(p.Message.Headers)
		if id < 0 || !bytes.Equal(p.Message.Headers[id].Value, received[inherited].Value) {
			continue
		}
		counts[p.To]++
		if n := counts[p.To]; n > 1 {
			p.Message.Headers = withNumberedEventID(p.Message.Headers, n)
		}
	}
}

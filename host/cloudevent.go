// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/codec/cloudevent"
)

// CloudEvent holds the attributes of an event in the CloudEvents 1.0 format. Send one with
// [WithCloudEvent], and receive it with the [CloudEvents] rule.
type CloudEvent struct {
	ID              string // unique among the events of Source
	Source          string // a URI reference that names the producer, such as "/shop"
	Type            string // what happened, such as "order.placed"
	Subject         string // what the event is about, such as an order ID
	Time            time.Time
	DataSchema      string // the URI of the data's schema
	DataContentType string
	// Extensions holds up to 256 other attributes. Their names consist of lower-case letters and
	// digits. Numbers and booleans are received as strings.
	Extensions map[string]string
	// Structured means that the payload is a JSON object with the attributes and the data.
	// Otherwise the event is in binary mode: its attributes are headers, and its data is the payload.
	Structured bool
}

// CloudEvents reads each message as a CloudEvent, in binary or structured mode. [Message.Value] is
// the event's data, and [Message.CloudEvent] returns its attributes. A [core.Message] value has the
// data as its payload and the attributes as headers that start with "ce-".
//
// Any other message is undecodable, and by default dead-lettered; see [OnUndecodable]. For events
// without data, see [AllowNull].
//
// [Forward] publishes the event in the same mode if it fits, with its destination's header names.
// [Message.Replace] then sets the data, and [Message.ReplaceHeaders] can set attributes such as ce-type.
func CloudEvents() Rule {
	return Rule{"CloudEvents", caller(), func(s *ruleSet) *problem {
		s.cloudEvents = true
		return nil
	}}
}

// CloudEvent returns the event's attributes. They are zero without the [CloudEvents] rule.
func (m *Message[T]) CloudEvent() CloudEvent {
	if !m.e.content.isEvent() {
		return CloudEvent{}
	}
	return CloudEvent(*m.e.content.event)
}

// WithCloudEvent sends the value as the data of a CloudEvent. Source and Type are required. ID
// defaults to a new random string for each message, and Time to the current time. DataContentType
// works like [WithContentType].
//
// The event is structured if e says so or the destination allows too few headers. The function
// [PublishTx] also sends structured events, because header names depend on the transport, which it
// does not know.
func WithCloudEvent(e CloudEvent) SendOption {
	return func(s *send) {
		s.event = &e
		s.contentType = cmp.Or(e.DataContentType, s.contentType)
	}
}

// CloudEventsPrefix sets the start of the header names in the binary events that are published to
// the endpoint, including those forwarded under the [CloudEvents] rule. prefix is "ce-", "ce_",
// "cloudEvents:", "cloudEvents_" or "". The default depends on the transport. Events are received
// with any of these prefixes. CloudEventsPrefix panics if Run has been called.
func (e *Endpoint) CloudEventsPrefix(prefix string) {
	e.beginRegistration("Endpoint.CloudEventsPrefix")
	e.eventPrefix = &prefix
	if !cloudevent.IsPrefix(prefix) {
		e.host.addFinding(Finding{
			Endpoint: e.name, Option: "CloudEventsPrefix", Message: fmt.Sprintf("unknown prefix %q", prefix),
			Fix: `use "ce-", "ce_", "cloudEvents:", "cloudEvents_" or ""`, Places: locationStrings(caller()),
		})
	}
}

// newEvent wraps a message with encoded data in a CloudEvent. The last argument is the default content type.
func (dest *boundDestination) newEvent(attributes *CloudEvent, m core.Message, contentType string) (core.Message, error) {
	e := cloudevent.Event(*attributes)
	e.DataContentType = cmp.Or(contentTypeOf(m.Headers), contentType)
	if e.ID == "" {
		e.ID = rand.Text()
	}
	if e.Time.IsZero() {
		e.Time = time.Now().UTC()
	}
	if err := e.Validate(); err != nil {
		return core.Message{}, fmt.Errorf("invalid CloudEvent: %w", err)
	}
	if dest.endpoint == nil { // the function PublishTx has no endpoint
		e.Structured = true
		return e.Encode(m, cloudevent.DefaultPrefix, &dest.caps)
	}
	return e.Encode(m, dest.endpoint.eventPrefix, &dest.caps)
}

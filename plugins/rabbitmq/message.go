// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/rabbitmq/settings"
)

const (
	// maxHeaders is the maximum number of headers in a published message. It is well below 8,192,
	// the table size at which the client drops its connection.
	maxHeaders = 4096
	// headerReserve is the number of bytes in a frame that are reserved for the message properties
	// and for headers that the broker adds. These must fit in one frame together with the message's
	// own headers, or no consumer can read the message.
	headerReserve = 4096

	countHeader = "x-delivery-count"
	// nameHeader holds the original name of a retry copy. The copy is published directly to the
	// queue, so its own exchange and routing key differ from the original's.
	nameHeader = "x-longshore-rabbitmq-name"
	// userHeader exposes the user-id property of a received message. It is never published as that
	// property, because the broker rejects a user-id that differs from the publisher's login.
	userHeader = "amqp-user-id"
)

// propertyHeaders are the headers that map to AMQP properties, in the order of the function properties.
var propertyHeaders = [...]string{"content-type", "content-encoding", "correlation-id", "reply-to", core.IDHeader, "amqp-type", "amqp-app-id"}

func properties(p *amqp.Publishing) [len(propertyHeaders)]*string {
	return [...]*string{&p.ContentType, &p.ContentEncoding, &p.CorrelationId, &p.ReplyTo, &p.MessageId, &p.Type, &p.AppId}
}

// isCount reports whether name is a header in which quorum queues store the delivery count.
func isCount(name string) bool { return name == countHeader || name == "x-acquired-count" }

// safeName renames the CC and BCC headers, and returns other names unchanged. The broker treats
// these two as extra routing keys, so it would route a republished message to more queues.
func safeName(name string) string {
	if name == "CC" || name == "BCC" {
		return "amqp-" + strings.ToLower(name)
	}
	return name
}

// decode converts an AMQP delivery. The argument copied is true if the host may retry the message by
// republishing it.
func decode(d *amqp.Delivery, copied bool) pluginapi.Delivery {
	out := pluginapi.Delivery{Attempt: 1, PublishedAt: d.Timestamp}
	m, kept := &out.Message, carry{Priority: d.Priority, Expiration: d.Expiration}
	m.Name, m.Payload = route{d.Exchange, d.RoutingKey}.String(), d.Body
	if !d.Timestamp.IsZero() {
		kept.Timestamp = d.Timestamp.Unix()
	}
	// Ignore the count header on a first delivery. The queue did not set it, so the publisher must
	// have copied it from another message.
	if count, ok := d.Headers[countHeader].(int64); ok && d.Redelivered {
		out.Attempt += uint32(min(max(count, 0), math.MaxInt32))
	}
	for name, value := range d.Headers {
		text, isString := value.(string)
		switch {
		case isCount(name):
		case name == nameHeader:
			if checkName("", text) == nil {
				m.Name, kept.Name = text, text
			}
		case isString:
			m.Headers = append(m.Headers, core.Header{Name: safeName(name), Value: []byte(text)})
		default:
			m.Headers = append(m.Headers, core.Header{Name: safeName(name), Value: formatValue(value)})
			kept.Typed = append(kept.Typed, newField(safeName(name), value))
		}
	}
	for i, value := range [...]string{d.ContentType, d.ContentEncoding, d.CorrelationId, d.ReplyTo, d.MessageId, d.Type, d.AppId} {
		if value != "" {
			m.Headers = setHeader(m.Headers, propertyHeaders[i], value)
		}
	}
	if d.UserId != "" {
		m.Headers = setHeader(m.Headers, userHeader, d.UserId)
	}
	m.Headers = encodeRepeats(m.Headers)
	if copied && d.Exchange != "" {
		kept.Name = m.Name
	}
	out.Carry = kept.marshal()
	return out
}

// setHeader appends the header for an AMQP property, unless the header table already has the same
// name and value. The header is added last, so it overrides a table entry with the same name.
func setHeader(headers core.Headers, name, value string) core.Headers {
	if headers.Value(name) == value {
		return headers
	}
	return append(headers, core.Header{Name: name, Value: []byte(value)})
}

// encodeRepeats sorts the headers and makes their names unique, ignoring case. For each repeated
// name, it keeps the last header and moves the others into core.EncodedHeader. A message with
// repeated names could not be republished.
func encodeRepeats(headers core.Headers) core.Headers {
	if len(headers) < 2 {
		return headers
	}
	slices.SortStableFunc(headers, func(a, b core.Header) int {
		return cmp.Or(strings.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)), strings.Compare(a.Name, b.Name))
	})
	var repeats core.Headers
	unique := headers[:0]
	for i, h := range headers {
		if i+1 < len(headers) && strings.EqualFold(h.Name, headers[i+1].Name) {
			repeats = append(repeats, h)
		} else {
			unique = append(unique, h)
		}
	}
	if repeats == nil {
		return unique
	}
	if earlier, ok := unique.Get(core.EncodedHeader); ok {
		repeats, unique = append(repeats, core.Header{Name: core.EncodedHeader, Value: earlier}), unique.Without(core.EncodedHeader)
	}
	return append(unique, core.Header{Name: core.EncodedHeader, Value: []byte(repeats.Encode())})
}

// encode converts a message for publishing. It returns a fault for a message that would make the
// broker close the channel or the connection. The result shares the payload with out, but no other
// memory.
func encode(out *pluginapi.Outgoing, options settings.PublishOptions, frameSize int) (amqp.Publishing, error) {
	p := amqp.Publishing{DeliveryMode: amqp.Persistent, Body: out.Message.Payload, Priority: options.Priority}
	if options.TTL > 0 {
		p.Expiration = strconv.FormatInt(time.Duration(options.TTL).Milliseconds(), 10)
	}
	isCopy := out.Purpose == pluginapi.PurposeRetry || out.Purpose == pluginapi.PurposeDeadLetter
	for _, h := range out.Message.Headers {
		switch name := safeName(h.Name); {
		case isCount(name), setProperty(&p, h):
		case len(name) > maxShortString:
			return p, faultf(core.FaultTooLarge, "the name of header %.80q is over 255 bytes; shorten it", name)
		case name != h.Name && !isCopy:
			return p, faultf(core.FaultInvalid, "RabbitMQ reserves the header %s for a list of routing keys; rename it", h.Name)
		case utf8.Valid(h.Value):
			setEntry(&p, name, string(h.Value))
		default:
			setEntry(&p, name, slices.Clone(h.Value))
		}
	}
	var kept carry
	if out.Purpose != pluginapi.PurposeReply && len(out.Carry) > 0 && json.Unmarshal(out.Carry, &kept) == nil {
		kept.restore(&p, out)
	}
	if size, limit := encodedSize(p.Headers), frameSize-min(headerReserve, frameSize/2); size > limit {
		return p, faultf(core.FaultTooLarge, "the headers take %d bytes, and the limit is %d; move data to the payload", size, limit)
	}
	return p, nil
}

// setProperty stores h in the corresponding AMQP property, and reports whether it did. It returns
// false if there is no such property, or if the property cannot hold the value.
func setProperty(p *amqp.Publishing, h core.Header) bool {
	i := slices.IndexFunc(propertyHeaders[:], func(name string) bool { return len(name) == len(h.Name) && strings.EqualFold(name, h.Name) })
	// directReplyTo stays a header. As a property, the broker accepts it only from a channel that
	// consumes direct replies.
	if i < 0 || len(h.Value) == 0 || len(h.Value) > maxShortString || string(h.Value) == directReplyTo {
		return false
	}
	// A requester matches its correlation ID byte for byte, and some use a binary UUID.
	if propertyHeaders[i] != "correlation-id" && !utf8.Valid(h.Value) {
		return false
	}
	*properties(p)[i] = string(h.Value)
	return true
}

func setEntry(p *amqp.Publishing, name string, value any) {
	if p.Headers == nil {
		p.Headers = make(amqp.Table)
	}
	p.Headers[name] = value
}

// formatValue formats a non-string header value as text. Tables and arrays become JSON.
func formatValue(value any) []byte {
	switch v := value.(type) {
	case nil:
		return nil
	case []byte:
		return v
	case time.Time:
		return v.UTC().AppendFormat(nil, time.RFC3339)
	case amqp.Decimal:
		return fmt.Appendf(nil, "%de-%d", v.Value, v.Scale)
	case amqp.Table, []any:
		if text, err := json.Marshal(v); err == nil { // Marshal fails for NaN
			return text
		}
	}
	return fmt.Append(nil, value)
}

// encodedSize returns an upper bound on the bytes that a header value takes in a frame.
func encodedSize(value any) int {
	size := 5 // one byte for the type, and four for a length or a small number
	switch v := value.(type) {
	case string:
		size += len(v)
	case []byte:
		size += len(v)
	case []any:
		for _, item := range v {
			size += encodedSize(item)
		}
	case amqp.Table:
		for name, item := range v {
			size += 1 + len(name) + encodedSize(item)
		}
	case int64, float64, time.Time, amqp.Decimal:
		size += 4
	}
	return size
}

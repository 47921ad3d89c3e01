// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/pluginapi"
)

// SendOption configures one publish or [Request]. Options may be reused.
type SendOption func(*send)

// send holds the applied options of one publish. Its name appears in the definition of SendOption.
type send struct {
	name         string
	named        bool
	headers      core.Headers
	key          string
	event        *CloudEvent
	contentType  string
	dedupID      string
	delay        time.Duration
	sendAt       time.Time    // the time from WithSendAt, which replaces the delay; zero if not set
	clock        shared.Clock // the clock of the journal that would store the message, or nil
	scheduleName string
	timeout      time.Duration // 0 for no timeout
	options      []byte
	err          error // the error from the first invalid option
}

// WithName sends the message to another topic, key or queue on the same endpoint. The transport
// validates the name with each message. Size and header limits, startup checks and
// [Host.Explain] use the name given to [To], so choose a typical one.
//
// The name is used as is. Build names from untrusted text with
// [github.com/longshore-go/longshore/host/naming].
//
// A name that is chosen per message may never be created, so a refusal uses one of the handler's
// attempts. With [Publisher.PublishWith] or [Forward] and a journal, a full queue or quota uses none.
func WithName(name string) SendOption {
	return func(s *send) {
		s.name, s.named = name, true
		if name == "" || !utf8.ValidString(name) {
			s.fail(newFault(core.FaultInvalid, "WithName: invalid name %.80q; use a non-empty UTF-8 string", name))
		}
	}
}

func (s *send) destination(d core.Destination) core.Destination {
	if s.named {
		d.Name = s.name
	}
	return d
}

// WithHeader adds a header. If a name is repeated, all values are sent in order.
func WithHeader(name, value string) SendOption {
	return func(s *send) { s.headers = append(s.headers, core.Header{Name: name, Value: []byte(value)}) }
}

// WithKey sets the message's key, by which Kafka and Pulsar choose a partition and [ByKey] orders
// messages. Other transports carry it in the partition-key header. An empty key has no effect, so
// WithKey(m.Key()) keeps the key of any incoming message.
func WithKey(key string) SendOption { return func(s *send) { s.key = key } }

// WithContentType sets the content-type header and selects the codec. A content
// type without a codec works only with []byte and core.Message. By default the
// header is set only on protobuf messages, and only if the destination supports
// headers.
func WithContentType(t string) SendOption { return func(s *send) { s.contentType = t } }

// WithDedupID sets an ID that the destination uses to discard duplicates. It has no
// effect unless the destination deduplicates; see core.Publishing.Dedups or
// "longshore plugin describe".
func WithDedupID(id string) SendOption { return func(s *send) { s.dedupID = id } }

// WithDelay delivers the message after d. If the destination cannot delay it that
// long, or is disconnected, the host stores it in the journal and publishes it, at least once,
// when it is due. Without a journal, or in a [Request], a delay that is too long is an error.
//
// The receipt of a stored message is empty and means that the journal has it durably.
// If the transport later refuses the message, it is parked; see [WithJournal]. While the
// journal is failing, the publish waits. If it is cancelled or times out with
// [PublishError.MaybeSent] set, the message may still be stored.
//
// See also [WithSendAt] and [WithScheduleName].
func WithDelay(d time.Duration) SendOption {
	return func(s *send) { s.delay, s.sendAt = d, time.Time{} }
}

// WithTimeout limits how long a publish may take, including the wait for capacity.
// The timeout restarts each time middleware calls next. On expiry the error wraps
// context.DeadlineExceeded and reports whether the message may have been sent. The
// default comes from [PublishTimeout].
//
// For [Request], it limits the time until the reply. [Publisher.PublishWith] does
// not support it.
func WithTimeout(d time.Duration) SendOption {
	return func(s *send) {
		s.timeout = d
		if d <= 0 {
			s.fail(fmt.Errorf("WithTimeout: invalid timeout %v; use a positive duration", d))
		}
	}
}

// WithOptions sets transport-specific message options. v is a struct from the
// transport's settings package, or a map, and is encoded immediately. The options
// are validated against the transport's schema before sending.
func WithOptions(v any) SendOption {
	options, err := pluginapi.EncodeSettings(v)
	if v == nil || string(options) == "null" {
		options = nil
	}
	return func(s *send) {
		s.options = options
		if err != nil {
			s.fail(fmt.Errorf("encode options: %w", err))
		}
	}
}

// fail records err, unless an error is already recorded.
func (s *send) fail(err error) {
	if s.err == nil {
		s.err = err
	}
}

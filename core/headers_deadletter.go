// SPDX-License-Identifier: Apache-2.0

package core

import (
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// The headers added to a dead letter, besides [CountHeader]. Each value is one
// line of printable text.
const (
	EndpointHeader     = "x-longshore-endpoint"     // the source endpoint
	SubscriptionHeader = "x-longshore-subscription" // the source subscription
	TypeHeader         = "x-longshore-type"         // the message's type, if the subscription reads one
	AttemptsHeader     = "x-longshore-attempts"     // attempts made, decimal
	TimeHeader         = "x-longshore-time"         // when it was dead-lettered, RFC 3339 in UTC
	ErrorHeader        = "x-longshore-error"        // the error's type
	ReasonHeader       = "x-longshore-reason"       // the error's message
	StackHeader        = "x-longshore-stack"        // the stack of a panic
	// FirstFailureHeader is the time of the first failed attempt, RFC 3339 in UTC. It
	// is set only with MaxElapsed, and retry copies have it too.
	FirstFailureHeader = "x-longshore-first-failure"
	EncodedHeader      = "x-longshore-headers" // an encoding of the headers that the destination cannot send; see [DecodeHeaders]
)

// Size limits of dead-letter headers, in bytes. Longer values are truncated and
// end with an ellipsis.
const (
	MaxNameBytes   = 256  // limit for the endpoint, the subscription, and the types of the message and the error
	MaxReasonBytes = 1024 // limit for the error's message
	MaxStackBytes  = 4096 // limit for the stack of a panic
)

// causeHeaders are the headers that describe why a message was dead-lettered. When a
// message is dead-lettered again, all of them are removed first, so that no old value
// remains.
var causeHeaders = [...]string{
	EndpointHeader, SubscriptionHeader, TypeHeader, AttemptsHeader, TimeHeader,
	ErrorHeader, ReasonHeader, StackHeader, FirstFailureHeader,
}

// DeadLetter describes why a message was dead-lettered. Zero fields produce no
// header.
type DeadLetter struct {
	Endpoint     string
	Subscription string
	Attempts     uint64
	Time         time.Time
	Error        string // the error's type
	Reason       string // the error's message
	Stack        string // stack trace of a panic
	FirstFailure time.Time
	Type         string // the message's type
}

func (d *DeadLetter) appendHeaders(dst Headers) Headers {
	addText := func(name, value string, limit int) {
		value = oneLine(value, limit)
		if value != "" {
			dst = append(dst, Header{Name: name, Value: []byte(value)})
		}
	}
	addTime := func(name string, at time.Time) {
		if !at.IsZero() {
			addText(name, at.UTC().Format(time.RFC3339), MaxNameBytes)
		}
	}
	addText(EndpointHeader, d.Endpoint, MaxNameBytes)
	addText(SubscriptionHeader, d.Subscription, MaxNameBytes)
	addText(TypeHeader, d.Type, MaxNameBytes)
	if d.Attempts > 0 {
		addText(AttemptsHeader, strconv.FormatUint(d.Attempts, 10), MaxNameBytes)
	}
	addTime(TimeHeader, d.Time)
	addText(ErrorHeader, d.Error, MaxNameBytes)
	addText(ReasonHeader, d.Reason, MaxReasonBytes)
	addText(StackHeader, d.Stack, MaxStackBytes)
	addTime(FirstFailureHeader, d.FirstFailure)
	return dst
}

// maxMessageBytes is the protocol's limit on payload plus headers.
const maxMessageBytes = 64 << 20

// ForDeadLetter returns the headers for dead-lettering a message with headers h and a
// payload of the given size. They are the result of [Headers.ForCopy], plus headers
// that describe cause if it is not nil. These replace any earlier cause headers.
//
// Headers that the destination cannot send move into [EncodedHeader], so a header never
// makes a dead letter fail. A destination without header support gets none. If the
// message is too large, the stack is dropped first, then the reason, then the other
// cause headers, and finally [SchemaHeader].
func (h Headers) ForDeadLetter(count uint64, cause *DeadLetter, to Publishing, payload int) Headers {
	list := h.ForCopy(make(Headers, 0, len(h)+2+len(causeHeaders)), count)
	if cause != nil {
		list = cause.appendHeaders(list.Without(causeHeaders[:]...))
	}
	out := list.adaptTo(to)
	limit := int64(maxMessageBytes)
	// If the payload alone exceeds MaxBytes, only compression can make the message fit.
	if to.MaxBytes > 0 && (!to.Compresses || int64(payload) <= to.MaxBytes) {
		limit = min(limit, to.MaxBytes)
	}
	for _, names := range [...][]string{{StackHeader}, {ReasonHeader}, causeHeaders[:], {SchemaHeader}} {
		if int64(payload)+int64(out.Size()) <= limit {
			break
		}
		if cause == nil && names[0] != SchemaHeader { // any cause headers came with the message, so keep them
			continue
		}
		list = list.Without(names...)
		out = list.adaptTo(to)
	}
	return out
}

// oneLine returns s as one line of printable text of at most limit bytes. Each run of
// whitespace and control characters becomes one space.
func oneLine(s string, limit int) string {
	var b strings.Builder
	needSpace := false
	for _, r := range s {
		if unicode.IsSpace(r) || !unicode.IsPrint(r) && r != utf8.RuneError {
			needSpace = b.Len() > 0
			continue
		}
		if needSpace {
			b.WriteByte(' ')
			needSpace = false
		}
		b.WriteRune(r)
		if b.Len() > limit {
			break
		}
	}
	return truncate(b.String(), limit)
}

// truncate shortens s to at most limit bytes, ending it with an ellipsis if it was
// longer.
func truncate(s string, limit int) string {
	const ellipsis = "..."
	if len(s) <= limit {
		return s
	}
	n := limit - len(ellipsis)
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	return strings.TrimRight(s[:n], " ") + ellipsis
}

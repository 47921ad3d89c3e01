// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"reflect"

	"google.golang.org/protobuf/proto"

	"github.com/longshore-go/longshore/host/internal/codec/cloudevent"
)

type decodeRules struct {
	contentType string // set by DefaultContentType
	cloudEvents bool
	allowNull   bool
	// strictDecoding is set with HandleTypes, CloudEvents or a schema registry. Undecodable
	// messages are then dead-lettered by default.
	strictDecoding bool
}

// AllowNull delivers messages without a value to typed handlers: tombstones, the JSON payload
// null, and CloudEvents without data. Their [Message.Value] is the zero value, and
// [Message.IsNull] is true. Without the rule they are undecodable, except an event without data
// whose codec accepts an empty payload.
//
// A JSON null is an ordinary value for a slice, a map, an interface, a struct without JSON fields,
// and a type with an UnmarshalJSON method. It needs no rule there, and IsNull is false.
//
// [HandleTypes] gives a tombstone the type "null", unless it has one of its own.
func AllowNull() Rule {
	return Rule{"AllowNull", caller(), func(s *ruleSet) *problem {
		s.allowNull = true
		return nil
	}}
}

// DefaultContentType sets the content type assumed for messages without a
// content-type header. [HandleReply] also encodes and labels replies with it. The
// default is protobuf for protobuf messages and JSON otherwise. It has no effect on
// []byte and [core.Message].
func DefaultContentType(t string) Rule {
	return Rule{"DefaultContentType", caller(), func(s *ruleSet) *problem {
		s.contentType = t
		if cloudevent.MediaType(t) == "" {
			return &problem{fmt.Sprintf("invalid content type %q", t), "use a media type such as application/json, or omit the rule"}
		}
		return nil
	}}
}

// checkContentType reports a DefaultContentType that has no codec. Each of formatChecks
// reports whether one of the handler's types supports a built-in format.
func (om *outcomeMapper) checkContentType(formatChecks ...func(format) bool) []Finding {
	t := om.rules.contentType
	if t == "" || om.codecs.find(t) != nil {
		return nil
	}
	for _, ok := range formatChecks {
		if !ok(formatOf(t)) {
			return []Finding{{
				Option: "DefaultContentType", Message: fmt.Sprintf("there is no codec for %q and the handler's type", t),
				Fix: "add one with WithCodec, or name another content type", Places: locationStrings(om.rules.given["DefaultContentType"]),
			}}
		}
	}
	return nil
}

// supportsFormat reports whether a T can be read and written in a built-in format.
func supportsFormat[T any](f format) bool {
	if isRaw[T]() {
		return true
	}
	var zero T
	_, isProto := any(zero).(proto.Message)
	return f == formatDefault || f == formatJSON || f == formatProtobuf && isProto || f == formatText && isText(reflect.TypeFor[T]())
}

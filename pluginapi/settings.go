// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"bytes"
	"fmt"
	"log/slog"
	"reflect"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi/internal/schema"
)

// Options holds the options of a subscription or message as a JSON object. The zero
// value is the empty object. Secrets are redacted when it is printed or logged.
type Options struct {
	raw []byte
	typ *schema.Type // the schema from the Spec; nil if unknown
}

// Settings is the input to [Transport.Configure].
type Settings struct {
	Options                 // the endpoint's settings; decode them with Bind
	Endpoint   string       // the endpoint's name in the host
	Generation uint64       // starts at 1 and increases with each plugin restart
	Logger     *slog.Logger // writes to the host's log; the SDK never passes nil
	Stdio      *Stdio       // the host's stdin and stdout, if the endpoint is attached with them
	Lost       *LossCounter // counts the messages that the transport discards
}

// NewOptions wraps the JSON object raw, for use in a transport's tests. It is not
// validated until Bind is called.
func NewOptions(raw []byte) Options { return Options{raw: raw} }

// Bind decodes the options into a struct, given as a pointer, and applies defaults. See
// [SchemaOf] for the tags. Invalid options leave the struct unchanged and return a
// *core.Fault with code FaultInvalid and a diagnostic for each invalid field.
func (o Options) Bind(into any) error {
	v := reflect.ValueOf(into)
	if v.Kind() != reflect.Pointer || v.IsNil() || v.Elem().Kind() != reflect.Struct {
		return newFault(core.FaultInternal, "bind options into %T: pass a pointer to a struct", into)
	}
	t := o.typ
	if t == nil || t.Go != v.Elem().Type() {
		var err error
		if t, err = schema.Of(v.Elem().Type()); err != nil {
			return newFault(core.FaultInternal, "bind options: %v", err)
		}
	}
	return invalidFault("bind options", t.Bind(o.raw, v.Elem()))
}

// IsEmpty reports whether nothing is set.
func (o Options) IsEmpty() bool { return len(o.raw) == 0 || string(o.raw) == "{}" }

// Equal reports whether o and other hold the same bytes. Use it to avoid decoding
// the same options twice.
func (o Options) Equal(other Options) bool {
	return bytes.Equal(o.raw, other.raw) || o.IsEmpty() && other.IsEmpty()
}

// Clone returns a deep copy of o. Use it to keep a message's options after
// [Conn.Publish] has reported the message's receipt.
func (o Options) Clone() Options {
	o.raw = bytes.Clone(o.raw)
	return o
}

// JSON returns the options as one JSON object, secrets included.
func (o Options) JSON() []byte {
	if len(o.raw) == 0 {
		return []byte("{}")
	}
	return append([]byte(nil), o.raw...)
}

// String returns the options as JSON with secrets redacted. If the schema is
// unknown, all values are hidden.
func (o Options) String() string {
	if len(o.raw) == 0 {
		return "{}"
	}
	return o.typ.Redact(o.raw)
}

// GoString returns the same redacted text as String.
func (o Options) GoString() string { return o.String() }

// Format writes the same redacted text as String for every verb.
func (o Options) Format(f fmt.State, _ rune) { _, _ = fmt.Fprint(f, o.String()) }

// LogValue returns the same redacted text as String.
func (o Options) LogValue() slog.Value { return slog.StringValue(o.String()) }

// EncodeSettings encodes v as the JSON object that Configure takes. v is a tagged
// struct, a pointer to one, a map with string keys, or nil. Zero struct fields are
// omitted so that defaults apply; use a pointer field for an explicit zero.
//
// The result contains secrets in plain text. Do not log it.
func EncodeSettings(v any) ([]byte, error) { return schema.Encode(v) }

// EncodeOptions is like [EncodeSettings] but returns [Options].
func EncodeOptions(v any) (Options, error) {
	raw, err := schema.Encode(v)
	return Options{raw: raw}, err
}

// Diagnostic describes a problem with one setting or option.
type Diagnostic = core.Diagnostic

// invalidFault returns a FaultInvalid fault with the diagnostics, or nil if there are
// none.
func invalidFault(op string, ds []Diagnostic) error {
	if len(ds) == 0 {
		return nil
	}
	return &core.Fault{Code: core.FaultInvalid, Message: op, Diagnostics: ds}
}

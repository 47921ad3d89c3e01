// SPDX-License-Identifier: Apache-2.0

package host

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/codec/cloudevent"
	"github.com/longshore-go/longshore/internal/fate"
)

// maxListedMembers limits the JSON member names in an error or a warning. A few are enough to recognize an envelope.
const maxListedMembers = 12

var errWholeEvent = errors.New("decode JSON payload: it is a whole CloudEvent, and the handler's type has no field for its data; " +
	"add the CloudEvents rule to decode the data")

// unmatchedWatch finds JSON that a decoder accepts, although it is not a value of the handler's type:
// null, an object that has none of a struct's fields, and a whole CloudEvent.
type unmatchedWatch struct {
	log     *slog.Logger
	indexes []int    // the indexes of the struct fields that a decoder can set; empty for a scalar
	names   [][]byte // the JSON member names that match a field; empty for a scalar
	// typeMembers are the members in which TypeField can find the type.
	typeMembers []string
	// needsMatch means that an object without any of the fields is undecodable. Otherwise it gets one warning.
	needsMatch    bool
	refusesEvents bool // the struct has no field that shows that it is meant for a whole CloudEvent
	warned        atomic.Bool
	readers       sync.Pool // holds values of type *memberReader
}

// newUnmatchedWatch returns nil unless t is a scalar, a struct that is decoded field by field, or a
// pointer to either. Slices and maps are not examined, because Go encodes their nil values as null.
// typeField is the path of the TypeField rule, or empty.
func newUnmatchedWatch(t reflect.Type, cs *codecs, typeField string, log *slog.Logger) *unmatchedWatch {
	w := &unmatchedWatch{log: log.With("go_type", t.String())}
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch k := t.Kind(); {
	case k == reflect.Slice, k == reflect.Map, k == reflect.Interface:
		return nil
	case t == reflect.TypeFor[core.Message](), decodesItself(t):
		return nil
	case k != reflect.Struct:
		return w
	}
	for i := range t.NumField() {
		if f := t.Field(i); f.IsExported() || f.Anonymous {
			w.indexes = append(w.indexes, i)
		}
	}
	switch m, isProtobuf := reflect.New(t).Interface().(proto.Message); {
	case !isProtobuf:
		for _, f := range jsonFields(t) {
			w.names = append(w.names, []byte(f.name))
			w.needsMatch = w.needsMatch || !f.optional
		}
	case cs.fetchSchemas() && len(w.indexes) > 0:
		// Only a codec with schemas needs the check, because plain protobuf decoding rejects unknown members.
		// A dynamic message is skipped, because it has no exported fields.
		fields := m.ProtoReflect().Descriptor().Fields()
		for i := range fields.Len() {
			w.names = append(w.names, []byte(fields.Get(i).JSONName()), []byte(fields.Get(i).TextName()))
		}
	}
	if len(w.names) == 0 {
		return nil
	}
	if typeField != "" {
		outermost, _, _ := strings.Cut(typeField, ".")
		w.typeMembers = []string{typeField, outermost}
	}
	isEventField := func(name string) bool { return w.matches([]byte(name)) }
	w.refusesEvents = !slices.ContainsFunc([]string{"data", "data_base64", "source", "specversion"}, isEventField) &&
		cs.find(cloudevent.StructuredType) == nil
	return w
}

func decodesItself(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return p.Implements(reflect.TypeFor[json.Unmarshaler]()) || p.Implements(reflect.TypeFor[jsonv2.UnmarshalerFrom]())
}

// checkEvent returns an error for a whole CloudEvent, whose attributes could pass for fields such as ID
// and Time. It runs for every message, so it must be fast. w may be nil.
func (w *unmatchedWatch) checkEvent(contentType string) error {
	const shortest = len(cloudevent.StructuredType)
	if w != nil && w.refusesEvents && len(contentType) >= shortest && cloudevent.MediaType(contentType) == cloudevent.StructuredType {
		return errWholeEvent
	}
	return nil
}

// suspects reports whether a decoded value is empty. It runs for every message, so it must be fast.
// w may be nil.
func (w *unmatchedWatch) suspects(pointer any) bool {
	if w == nil {
		return false
	}
	v := reflect.Indirect(reflect.ValueOf(pointer).Elem())
	if !v.IsValid() { // a nil pointer
		return true
	}
	if len(w.indexes) == 0 {
		return v.IsZero()
	}
	for _, i := range w.indexes {
		if !v.Field(i).IsZero() {
			return false
		}
	}
	return true
}

// check returns an error, or logs the warning, if text is a JSON object that has members, none of
// which matches a field.
//
// Most empty values are legitimate, as in {"count":0}, so check does not allocate for them.
func (w *unmatchedWatch) check(text []byte, typeName string) error {
	if len(w.names) == 0 || !w.needsMatch && w.warned.Load() {
		return nil
	}
	unmatched, objects := w.countUnmatched(text)
	// The member of TypeField counts as a match, except in what may be an envelope.
	refuses := w.needsMatch && (w.typeMembers == nil || objects > 0)
	if unmatched == 0 || !refuses && w.warned.Load() {
		return nil
	}
	var object map[string]json.RawMessage
	if json.Unmarshal(text, &object) != nil {
		return nil //nolint:nilerr // the payload is in another format, which its codec has accepted
	}
	names := slices.Sorted(maps.Keys(object))
	members := errtext.OneLine(strings.Join(names[:min(len(names), maxListedMembers)], ", "), errtext.Short)
	if refuses {
		return fmt.Errorf("decode JSON payload of %d bytes: none of its members (%s) matches a field of the handler's type; "+
			"correct the json tags, or decode the envelope if it has one; to accept such objects, make every field a pointer or tag it omitempty",
			len(text), members)
	}
	if !w.warned.Swap(true) {
		w.warn(members, typeName)
	}
	return nil
}

func (w *unmatchedWatch) warn(members, typeName string) {
	log := w.log
	if typeName != "" {
		log = log.With("type", errtext.OneLine(typeName, errtext.Short))
	}
	log.Warn("no member of the JSON object matches a field, so the handler gets an empty value", "code", fate.LogDecode.String(),
		"members", members,
		"fix", "if the value is in an envelope, decode a struct with a field for that member, such as Payload or Message; otherwise correct the json tags")
}

// memberReader reads JSON in place.
type memberReader struct {
	text    bytes.Buffer
	decoder jsontext.Decoder
	name    []byte
}

// countUnmatched counts a JSON object's members other than the type's, and how many of them are objects. It
// returns zero if any member matches a field.
func (w *unmatchedWatch) countUnmatched(text []byte) (members, objects int) {
	r, ok := w.readers.Get().(*memberReader)
	if !ok {
		r = new(memberReader)
	}
	defer w.readers.Put(r)
	r.text = *bytes.NewBuffer(text)
	d := &r.decoder
	d.Reset(&r.text, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)) // as encoding/json does
	if start, err := d.ReadToken(); err != nil || start.Kind() != '{' {
		return 0, 0
	}
	for d.PeekKind() == '"' {
		quoted, err := d.ReadValue()
		if err != nil {
			return 0, 0
		}
		r.name, _ = jsontext.AppendUnquote(r.name[:0], quoted) // it replaces invalid characters, as encoding/json does
		isObject := d.PeekKind() == '{'
		if w.matches(r.name) || d.SkipValue() != nil {
			return 0, 0
		}
		if slices.ContainsFunc(w.typeMembers, func(name string) bool { return name == string(r.name) }) {
			continue
		}
		members++
		if isObject {
			objects++
		}
	}
	return members, objects
}

func (w *unmatchedWatch) matches(member []byte) bool {
	return slices.ContainsFunc(w.names, func(name []byte) bool { return bytes.EqualFold(name, member) })
}

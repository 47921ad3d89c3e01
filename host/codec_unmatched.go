// SPDX-License-Identifier: Apache-2.0

package host

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/internal/fate"
)

const (
	// maxLoggedMembers limits the JSON member names in the warning. A few are enough to recognize an envelope.
	maxLoggedMembers = 12
	// maxEnvelopes limits how deep the search for a value goes, because each level reads its bytes again.
	maxEnvelopes = 4
)

// unmatchedWatch examines JSON that was decoded to an empty value. A JSON decoder accepts null, and
// an object that has none of a struct's fields. Such an object is undecodable if the fields are in
// a nested object. Otherwise it gets one warning, because the struct's fields may all be optional.
type unmatchedWatch struct {
	log     *slog.Logger
	indexes []int    // the indexes of the struct fields that a decoder can set; empty for a scalar
	names   [][]byte // the JSON member names that match a field
	fields  int      // the number of JSON fields; a protobuf field has two names
	warned  atomic.Bool
}

// newUnmatchedWatch returns nil unless t is a scalar, a struct that is decoded field by field, or a
// pointer to either. Slices and maps are not examined, because Go encodes their nil values as null.
func newUnmatchedWatch(t reflect.Type, cs *codecs, log *slog.Logger) *unmatchedWatch {
	w := &unmatchedWatch{log: log.With("go_type", t.String())}
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch k := t.Kind(); {
	case k == reflect.Slice, k == reflect.Map, k == reflect.Interface:
		return nil
	case t == reflect.TypeFor[core.Message](), reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()):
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
		}
		w.fields = len(w.names)
	case cs.fetchSchemas() && len(w.indexes) > 0:
		// Only a codec with schemas needs the check, because plain protobuf decoding rejects unknown members.
		// A dynamic message is skipped, because it has no exported fields.
		fields := m.ProtoReflect().Descriptor().Fields()
		for i := range fields.Len() {
			w.names = append(w.names, []byte(fields.Get(i).JSONName()), []byte(fields.Get(i).TextName()))
		}
		w.fields = fields.Len()
	}
	if w.fields == 0 {
		return nil
	}
	return w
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

// check returns an error if text is a JSON object in which only a nested object has the fields. It
// logs the warning for any other object with members, none of which matches a field.
//
// Most empty values are legitimate, as in {"count":0}, so check does not allocate for them.
func (w *unmatchedWatch) check(text []byte, typeName string) error {
	if w.fields == 0 {
		return nil
	}
	found := w.search(text, 0)
	if found.matched > 0 || found.members == 0 || found.path == "" && w.warned.Load() {
		return nil
	}
	var object map[string]json.RawMessage
	if json.Unmarshal(text, &object) != nil {
		return nil //nolint:nilerr // the payload is in another format, which its codec has accepted
	}
	if found.path != "" {
		return fmt.Errorf("decode JSON payload of %d bytes: the fields of the handler's type are inside the member %q; decode a struct with a field for that member",
			len(text), errtext.OneLine(found.path, errtext.Short))
	}
	if !w.warned.Swap(true) {
		w.warn(slices.Sorted(maps.Keys(object)), typeName)
	}
	return nil
}

func (w *unmatchedWatch) warn(members []string, typeName string) {
	log := w.log
	if typeName != "" {
		log = log.With("type", errtext.OneLine(typeName, errtext.Short))
	}
	log.Warn("no member of the JSON object matches a field, so the handler gets an empty value", "code", fate.LogDecode.String(),
		"members", errtext.OneLine(strings.Join(members[:min(len(members), maxLoggedMembers)], ", "), errtext.Short),
		"fix", "if the value is in an envelope, decode a struct with a field for that member, such as Payload or Message; otherwise correct the json tags")
}

// objectMatch describes how a JSON object fits a struct.
type objectMatch struct {
	members int    // the number of members
	matched int    // the number of members that match a field
	path    string // the member names, joined with dots, that lead to a nested object with the fields
}

// search compares a JSON object with the fields. depth is the number of objects around it. At depth
// 0 it stops at the first match. Text that is not an object has no members.
//
// A nested object has the fields if it has all of them, or some of them and nothing else. One name
// in common with an unrelated object, such as "id", is not enough. Arrays are not searched, because
// they hold a value's parts more often than the value.
func (w *unmatchedWatch) search(text []byte, depth int) (found objectMatch) {
	rest, isObject := bytes.CutPrefix(bytes.TrimSpace(text), []byte("{"))
	for isObject && len(rest) > 0 {
		var name, value []byte
		name, value, rest = cutJSONMember(rest)
		if name == nil {
			break
		}
		found.members++
		switch {
		case w.matches(name):
			found.matched++
			if depth == 0 {
				return found
			}
		case found.path == "" && depth < maxEnvelopes:
			inner := w.search(value, depth+1)
			if inner.matched > 0 && inner.matched >= min(w.fields, inner.members) {
				found.path = string(name)
			} else if inner.path != "" {
				found.path = string(name) + "." + inner.path
			}
		}
	}
	return found
}

func (w *unmatchedWatch) matches(member []byte) bool {
	return slices.ContainsFunc(w.names, func(name []byte) bool { return bytes.EqualFold(name, member) })
}

// cutJSONMember returns the first member of text, which follows an object's opening brace or one of
// its commas. name is nil if there is none. Unlike encoding/json, it neither validates nor copies.
func cutJSONMember(text []byte) (name, value, rest []byte) {
	start, depth := 0, 0
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			for i++; i < len(text) && text[i] != '"'; i++ {
				if text[i] == '\\' {
					i++
				}
			}
		case c == ':' && name == nil:
			name = unquoteJSON(bytes.TrimSpace(text[:i]))
			start = i + 1
		case c == '{', c == '[':
			depth++
		case depth == 0 && (c == ',' || c == '}'):
			return name, text[start:i], text[i+1:]
		case c == '}', c == ']':
			depth--
		}
	}
	return nil, nil, nil
}

// unquoteJSON returns the content of a JSON string. It allocates only if the string has escapes.
func unquoteJSON(quoted []byte) []byte {
	if len(quoted) >= 2 && bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	var s string
	_ = json.Unmarshal(quoted, &s) // an invalid name matches no field
	return []byte(s)
}

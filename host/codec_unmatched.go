// SPDX-License-Identifier: Apache-2.0

package host

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
)

// maxLoggedMembers limits the JSON member names in the warning. A few are enough to recognize an envelope.
const maxLoggedMembers = 12

// unmatchedWatch warns once if a struct is decoded from a JSON object that has none of its fields.
// A JSON decoder accepts such an object, but it usually means that the value is inside an envelope.
type unmatchedWatch struct {
	log     *slog.Logger
	indexes []int    // the indexes of the struct fields that a decoder can set
	names   []string // the JSON member names that match a field
	warned  atomic.Bool
}

// newUnmatchedWatch returns nil unless t is a struct, or a pointer to one, that is decoded field by field.
func newUnmatchedWatch(t reflect.Type, cs *codecs, log *slog.Logger) *unmatchedWatch {
	w := &unmatchedWatch{log: log.With("go_type", t.String())}
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct || t == reflect.TypeFor[core.Message]() || reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()) {
		return nil
	}
	for i := range t.NumField() {
		if f := t.Field(i); f.IsExported() || f.Anonymous {
			w.indexes = append(w.indexes, i)
		}
	}
	switch m, isProtobuf := reflect.New(t).Interface().(proto.Message); {
	case !isProtobuf:
		for _, f := range jsonFields(t) {
			w.names = append(w.names, f.name)
		}
	case cs.fetchSchemas() && len(w.indexes) > 0:
		// Only a codec with schemas needs the check, because plain protobuf decoding rejects unknown members.
		// A dynamic message is skipped, because it has no exported fields.
		fields := m.ProtoReflect().Descriptor().Fields()
		for i := range fields.Len() {
			w.names = append(w.names, fields.Get(i).JSONName(), fields.Get(i).TextName())
		}
	}
	if len(w.names) == 0 {
		return nil
	}
	return w
}

// suspects reports whether a decoded value is empty and the warning has not been logged yet. It runs
// for every message, so it must be fast. w may be nil.
func (w *unmatchedWatch) suspects(pointer any) bool {
	if w == nil || w.warned.Load() {
		return false
	}
	v := reflect.Indirect(reflect.ValueOf(pointer).Elem())
	if !v.IsValid() { // the payload was a JSON null
		return false
	}
	for _, i := range w.indexes {
		if !v.Field(i).IsZero() {
			return false
		}
	}
	return true
}

// check logs the warning if text is a JSON object with members, none of which matches a field.
func (w *unmatchedWatch) check(text []byte, typeName string) {
	// Most empty values are legitimate, as in {"count":0}. Check the first name to avoid parsing them again.
	if rest, ok := bytes.CutPrefix(text, []byte(`{"`)); ok {
		if first, _, _ := bytes.Cut(rest, []byte(`"`)); w.matches(string(first)) {
			return
		}
	}
	var object map[string]json.RawMessage
	if json.Unmarshal(text, &object) != nil || len(object) == 0 {
		return
	}
	members := slices.Sorted(maps.Keys(object))
	if slices.ContainsFunc(members, w.matches) || w.warned.Swap(true) {
		return
	}
	log := w.log
	if typeName != "" {
		log = log.With("type", errtext.OneLine(typeName, errtext.Short))
	}
	log.Warn("no member of the JSON object matches a field, so the handler gets an empty value", "code", core.LogDecode.String(),
		"members", errtext.OneLine(strings.Join(members[:min(len(members), maxLoggedMembers)], ", "), errtext.Short),
		"fix", "if the value is in an envelope, decode a struct with a field for that member, such as Payload or Message; otherwise correct the json tags")
}

func (w *unmatchedWatch) matches(member string) bool {
	return slices.ContainsFunc(w.names, func(name string) bool { return strings.EqualFold(name, member) })
}

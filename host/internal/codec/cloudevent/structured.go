// SPDX-License-Identifier: Apache-2.0

package cloudevent

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/internal/text/charset"
)

const (
	// StructuredType is the content type of a whole event in JSON.
	StructuredType = "application/cloudevents+json"
	// impliedType is the content type of a structured event's data, unless the event names one.
	impliedType = "application/json"
)

// readStructured reads a JSON event.
func (e *Event) readStructured(payload []byte) (data []byte, err error) {
	var members map[string]json.RawMessage
	if err := json.Unmarshal(payload, &members); err != nil {
		return nil, fmt.Errorf("it is not a JSON object (%w); correct its producer", err)
	}
	maps.DeleteFunc(members, func(_ string, v json.RawMessage) bool { return string(v) == "null" })
	if members["specversion"] == nil {
		return nil, errors.New("it has no specversion; the producer must set one")
	}
	e.Structured = true
	for _, member := range slices.Sorted(maps.Keys(members)) { // sorting makes "id" override "ID"
		name := strings.ToLower(member)
		if !isName(name) {
			continue
		}
		value, isString := text(members[member])
		if !isString && slices.Contains(reserved, name) {
			return nil, fmt.Errorf("its %s is not a string; the producer must quote it", name)
		}
		if err := e.set(name, value); err != nil {
			return nil, err
		}
	}
	return e.readData(members["data"], members["data_base64"])
}

func (e *Event) readData(plain, encoded json.RawMessage) (data []byte, err error) {
	switch {
	case plain != nil && encoded != nil:
		return nil, errors.New("it has both data and data_base64; the producer must send only one")
	case encoded != nil:
		if err := json.Unmarshal(encoded, &data); err != nil {
			return nil, fmt.Errorf("its data_base64 is invalid (%w); correct its producer", err)
		}
		return data, nil
	case plain == nil:
		return nil, nil
	}
	// The data was converted with the rest of the event, and must not be converted again.
	e.DataContentType = charset.ForUTF8(cmp.Or(e.DataContentType, impliedType))
	if e.hasJSONData() {
		return plain, nil
	}
	value, _ := text(plain)
	return []byte(value), nil
}

func (e *Event) structured(data []byte) ([]byte, error) {
	members := make(map[string]any)
	for name, value := range e.attributes() {
		members[name] = value
	}
	switch {
	case len(data) == 0:
	case e.hasJSONData() && json.Valid(data) && charset.CheckUTF8(data, e.DataContentType) == nil:
		members["data"] = json.RawMessage(data)
	case !e.hasJSONData() && strings.HasPrefix(MediaType(e.DataContentType), "text/") && charset.CheckUTF8(data, e.DataContentType) == nil:
		members["data"] = string(data)
	default:
		members["data_base64"] = data
	}
	return json.Marshal(members)
}

// text returns the contents of a JSON string, or any other value as it is written.
func text(v json.RawMessage) (s string, isString bool) {
	if json.Unmarshal(v, &s) == nil {
		return s, true
	}
	return string(v), false
}

func (e *Event) hasJSONData() bool {
	t := MediaType(cmp.Or(e.DataContentType, impliedType))
	return strings.HasSuffix(t, "/json") || strings.HasSuffix(t, "+json")
}

// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"reflect"
	"slices"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/pluginapi"
)

// maxCarry is the maximum size of an encoded carry (see the type carry). It keeps a delivery within the plugin
// protocol's size limit. Above it, the header types are dropped, so the headers are republished as strings.
const maxCarry = 256 << 10

// carry holds the parts of a delivery that string headers cannot represent: its original name, some
// AMQP properties, and the types of its headers. They are restored when the message is republished
// as a copy, dead letter or forward. Journals store a carry as JSON,
// so changes to its fields must be backward compatible.
type carry struct {
	Name       string  `json:"name,omitempty"`
	Priority   uint8   `json:"priority,omitempty"`
	Expiration string  `json:"expiration,omitempty"`
	Timestamp  int64   `json:"timestamp,omitempty"`
	Typed      []field `json:"typed,omitempty"` // the headers that are not strings
}

// marshal encodes c as JSON. It returns nil if c is empty.
func (c carry) marshal() []byte {
	if c.Name == "" && c.Priority == 0 && c.Expiration == "" && c.Timestamp == 0 && c.Typed == nil {
		return nil
	}
	data, _ := json.Marshal(c) // cannot fail for these field types
	if len(data) > maxCarry {
		c.Typed = nil
		return c.marshal()
	}
	return data
}

// restore gives a republished message the original's properties and header types.
func (c carry) restore(p *amqp.Publishing, out *pluginapi.Outgoing) {
	p.Priority = cmp.Or(p.Priority, c.Priority) // a priority from the publish options takes precedence
	if c.Timestamp != 0 {
		p.Timestamp = time.Unix(c.Timestamp, 0)
	}
	if out.Purpose == pluginapi.PurposeRetry { // a dead letter or forward must not expire
		p.Expiration = c.Expiration
		if c.Name != "" {
			setEntry(p, nameHeader, c.Name)
		}
	}
	for _, f := range c.Typed {
		name, value := string(f.Name), f.value()
		// Restore the type only if the host has not replaced or removed the header.
		if text, _ := out.Message.Headers.Get(name); p.Headers[name] != nil && bytes.Equal(text, formatValue(value)) {
			p.Headers[name] = value
		}
	}
}

// field is an AMQP header value in a form that can be encoded as JSON without losing its type.
type field struct {
	Name  []byte  `json:"n,omitempty"`
	Type  string  `json:"t,omitempty"` // empty for a nil (AMQP void) value
	Data  []byte  `json:"d,omitempty"`
	Items []field `json:"i,omitempty"`
}

// fixedSize holds a zero value of each AMQP field type that package binary can encode.
var fixedSize = []any{false, int8(0), uint8(0), int16(0), uint16(0), int32(0), uint32(0), int64(0), float32(0), float64(0), amqp.Decimal{}}

func newField(name string, value any) field {
	f := field{Name: []byte(name)}
	switch v := value.(type) {
	case nil:
	case string:
		f.Type, f.Data = "string", []byte(v)
	case []byte:
		f.Type, f.Data = "bytes", v
	case time.Time:
		f.Type, f.Items = "time", []field{newField("", v.Unix())}
	case []any:
		f.Type = "array"
		for _, item := range v {
			f.Items = append(f.Items, newField("", item))
		}
	case amqp.Table:
		f.Type = "table"
		for name, item := range v {
			f.Items = append(f.Items, newField(name, item))
		}
	default:
		f.Type = reflect.TypeOf(v).Name()
		f.Data, _ = binary.Append(nil, binary.BigEndian, v) // all remaining AMQP types are in fixedSize
	}
	return f
}

// value is the inverse of newField. It returns nil if the field is malformed.
func (f field) value() any {
	var items []any
	for _, item := range f.Items {
		items = append(items, item.value())
	}
	switch f.Type {
	case "string":
		return string(f.Data)
	case "bytes":
		return append([]byte{}, f.Data...)
	case "time":
		if len(items) == 1 {
			seconds, _ := items[0].(int64)
			return time.Unix(seconds, 0)
		}
	case "array":
		return items
	case "table":
		table := make(amqp.Table)
		for i, item := range f.Items {
			table[string(item.Name)] = items[i]
		}
		return table
	}
	if i := slices.IndexFunc(fixedSize, func(v any) bool { return reflect.TypeOf(v).Name() == f.Type }); i >= 0 {
		v := reflect.New(reflect.TypeOf(fixedSize[i]))
		if _, err := binary.Decode(f.Data, binary.BigEndian, v.Interface()); err == nil {
			return v.Elem().Interface()
		}
	}
	return nil
}

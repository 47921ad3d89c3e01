// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/twmb/avro"
	"github.com/twmb/avro/atype"
)

// maxEmptyValues limits how many zero-byte values a record may have, including those of nested records.
// If each record held the next one twice, an empty payload could otherwise decode to billions of values.
const maxEmptyValues = 64

const avroUnion = "union"

// avroType is a type in an Avro schema. References point to their definitions, so types can form cycles.
type avroType struct {
	node    *avro.SchemaNode
	kind    string      // such as "long", "record" or "union"
	name    string      // the full name of a record, enum or fixed type, and otherwise the kind
	members []*avroType // a record's field types, a union's branches, or the element type of an array or map

	takesBytes  bool
	emptyValues int

	parsed atomic.Pointer[avro.Schema]
}

// avroDefinitions holds a schema's named types.
type avroDefinitions map[string]*avroType

// linkAvro converts a schema to an avroType. It refuses a schema under which a tiny payload can decode to a
// huge value.
func linkAvro(s *avro.Schema) (*avroType, error) { return make(avroDefinitions).link(s.Root(), "") }

func (defined avroDefinitions) link(n *avro.SchemaNode, namespace string) (*avroType, error) {
	t := &avroType{node: n, kind: n.Type, name: n.Type, takesBytes: true}
	var members []*avro.SchemaNode
	switch n.Type {
	case atype.Null, atype.Boolean, atype.Int, atype.Long, atype.Float, atype.Double, atype.Bytes, atype.String:
	case atype.Enum, atype.Fixed:
		defined.add(t)
	case atype.Record, atype.Error:
		defined.add(t)
		t.kind, namespace = atype.Record, t.name[:max(strings.LastIndex(t.name, "."), 0)]
		for i := range n.Fields {
			members = append(members, &n.Fields[i].Type)
		}
	case atype.Array:
		members = append(members, n.Items)
	case atype.Map:
		members = append(members, n.Values)
	default:
		if n.Branches == nil {
			return defined.lookup(n.Type, namespace)
		}
		for i := range n.Branches {
			members = append(members, &n.Branches[i])
		}
	}
	for _, node := range members {
		member, err := defined.link(node, namespace)
		if err != nil {
			return nil, err
		}
		t.members = append(t.members, member)
	}
	return t, t.countEmptyValues()
}

func (defined avroDefinitions) add(t *avroType) {
	t.name = qualify(t.node.Namespace, t.node.Name)
	defined[t.name] = t
}

func (defined avroDefinitions) lookup(name, namespace string) (*avroType, error) {
	for _, candidate := range []string{qualify(namespace, name), name} {
		if t, ok := defined[candidate]; ok {
			return t, nil
		}
	}
	return nil, fmt.Errorf("the Avro type %.200q is used before its definition; define it at its first use", name)
}

// countEmptyValues sets takesBytes and emptyValues, once t's members are linked. Until then takesBytes
// is true, which is correct for a record that contains itself.
func (t *avroType) countEmptyValues() error {
	switch t.kind {
	case atype.Null:
		t.takesBytes = false
	case atype.Fixed:
		t.takesBytes = t.node.Size > 0
	case atype.Array:
		if !t.members[0].takesBytes {
			return errors.New("the Avro schema has an array whose items take no bytes; give them a field")
		}
	case atype.Record:
		t.takesBytes = slices.ContainsFunc(t.members, func(field *avroType) bool { return field.takesBytes })
		for _, field := range t.members {
			t.emptyValues += field.emptyValues
		}
	}
	if !t.takesBytes {
		t.emptyValues++
	}
	if t.emptyValues > maxEmptyValues {
		return fmt.Errorf("the Avro record %.200q has more than %d values that take no bytes; remove some", t.name, maxEmptyValues)
	}
	return nil
}

func (t *avroType) isNamed() bool {
	return t.kind == atype.Record || t.kind == atype.Enum || t.kind == atype.Fixed
}

// accepts reports whether the reader's type t matches the writer's type fullName. Avro itself ignores
// namespaces, and would confuse billing.Created with shop.Created.
func (t *avroType) accepts(fullName string) bool {
	return fullName == t.name || slices.Contains(t.node.Aliases, fullName) || slices.Contains(t.node.Aliases, shortName(fullName))
}

// branch returns the first of a union's branches that matches, or nil.
func (t *avroType) branch(matches func(*avroType) bool) *avroType {
	if i := slices.IndexFunc(t.members, matches); i >= 0 {
		return t.members[i]
	}
	return nil
}

func (t *avroType) branchNamed(name string) *avroType {
	return t.branch(func(b *avroType) bool { return b.name == name })
}

// schema returns t as a standalone schema. Few types need one, so it is parsed on first use.
func (t *avroType) schema() (*avro.Schema, error) {
	if s := t.parsed.Load(); s != nil {
		return s, nil
	}
	s, err := t.node.Schema(laxNames())
	t.parsed.Store(s)
	return s, err
}

// laxNames returns a parser option that accepts any name, because the registry has already validated the names.
func laxNames() avro.SchemaOpt { return avro.WithLaxNames(nil) }

func shortName(fullName string) string { return fullName[strings.LastIndex(fullName, ".")+1:] }

// qualify returns the full name of an Avro or protobuf type.
func qualify(namespace, name string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return name
	}
	return namespace + "." + name
}

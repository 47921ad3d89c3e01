// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/twmb/avro"
	"github.com/twmb/avro/atype"
)

// logicalType says what a number or some bytes mean. Avro's own schema resolution ignores it, and
// would read microseconds as milliseconds.
type logicalType struct {
	kind, name       string // such as "long" and "timestamp-millis"; name is "" for a plain type
	precision, scale int
}

// logicalMatch compares the logical types of a registered schema with those of a WithSchema schema.
type logicalMatch struct {
	binding *avroBinding
	writing bool
	seen    map[logicalVisit]bool
	wanted  map[*avroType]logicalType // for each WithSchema type, the logical type that it needs to read the registered data
}

type logicalVisit struct {
	registered, own *avroType
	goType          reflect.Type
}

// debeziumUnits holds the units that Debezium gives in the property connect.name, without a logical type.
var debeziumUnits = map[string]string{
	"io.debezium.time.Timestamp":      "millis",
	"io.debezium.time.MicroTimestamp": "micros",
	"io.debezium.time.NanoTimestamp":  "nanos",
	"io.debezium.time.Time":           "millis",
	"io.debezium.time.MicroTime":      "micros",
	"io.debezium.time.NanoTime":       "nanos",
}

func logicalTypeOf(a *avroType) logicalType {
	if !a.node.OkLogicalType() {
		return logicalType{kind: a.kind}
	}
	return logicalType{a.kind, a.node.LogicalType, a.node.Precision, a.node.Scale}
}

// family returns the logical type's name without its unit. Types in the same family can be converted to each other.
func (l logicalType) family() string {
	name := strings.TrimPrefix(l.name, "big-")
	return name[:cmp.Or(max(strings.LastIndex(name, "-"), 0), len(name))]
}

func (l logicalType) String() string {
	if l.name == atype.Decimal {
		return fmt.Sprintf("decimal(%d,%d)", l.precision, l.scale)
	}
	return cmp.Or(l.name, l.kind)
}

// inUnitsOf returns r, the schema of the Go type t, with its logical types changed to the units that the writer used.
func (r *avroRecord) inUnitsOf(writer *avroRecord, t reflect.Type) (*avroRecord, error) {
	root, err := linkAvro(r.schema) // this makes a copy that is safe to change
	if err != nil {
		return nil, err
	}
	m := newLogicalMatch(r.binding, false)
	if err := m.compare(writer.root, root, t); err != nil {
		return nil, err
	}
	changed := false
	for a, l := range m.wanted {
		if l != logicalTypeOf(a) {
			a.node.Type, a.node.LogicalType, a.node.Precision, a.node.Scale = l.kind, l.name, l.precision, l.scale
			a.node.Props, changed = nil, true // drop the properties, which describe the old type
		}
	}
	if !changed {
		return r, nil
	}
	s, err := root.schema()
	if err != nil {
		return nil, err
	}
	return newAvroRecord(s, r.binding)
}

func newLogicalMatch(b *avroBinding, writing bool) *logicalMatch {
	return &logicalMatch{binding: b, writing: writing, seen: make(map[logicalVisit]bool), wanted: make(map[*avroType]logicalType)}
}

// compare compares the logical types in two schemas, pairing their parts as Avro schema resolution does. t is nil
// for a value that the Go type skips.
func (m *logicalMatch) compare(registered, own *avroType, t reflect.Type) error {
	visit := logicalVisit{registered, own, t}
	if own == nil || m.seen[visit] {
		return nil
	}
	m.seen[visit] = true
	t = m.binding.holder(own, t)
	switch {
	case registered.kind == avroUnion:
		return m.compareBranches(registered, own, t)
	case own.kind == avroUnion:
		return m.compare(registered, readerBranch(own, registered), t)
	case len(own.members) == 0:
		return m.compareValues(registered, own, t)
	case registered.kind != own.kind:
		return nil // the Avro library reports this mismatch
	case own.kind != atype.Record:
		return m.compare(registered.members[0], own.members[0], m.binding.memberType(own, 0, t))
	}
	for i, field := range own.node.Fields {
		source := own.members[i] // if the writer lacks the field, it gets its default, so compare it with itself
		if j := writerField(registered, field); j >= 0 {
			source = registered.members[j]
		}
		if err := m.compare(source, own.members[i], m.binding.memberType(own, i, t)); err != nil {
			return fmt.Errorf("field %s: %w", field.Name, err)
		}
	}
	return nil
}

func (m *logicalMatch) compareBranches(union, own *avroType, t reflect.Type) error {
	for _, branch := range union.members {
		target := own
		if own.kind == avroUnion {
			target = readerBranch(own, branch)
		}
		if target != nil && branch.isNamed() && !target.accepts(branch.name) && union.branchNamed(target.name) != nil {
			return fmt.Errorf("a union has both %.200q and %q, which would be read as one", branch.name, target.name)
		}
		if err := m.compare(branch, target, t); err != nil {
			return err
		}
	}
	return nil
}

func (m *logicalMatch) compareValues(registered, own *avroType, t reflect.Type) error {
	theirs, ours := logicalTypeOf(registered), logicalTypeOf(own)
	connectName, _ := registered.node.Props["connect.name"].(string)
	if unit := debeziumUnits[connectName]; unit != "" && theirs.name == "" && ours.name != ours.family() {
		theirs.name = ours.family() + "-" + unit
	}
	// Avro reads bytes as a string and the reverse, but a decimal's bytes are not text.
	isPlain := theirs.name == "" || ours.name == ""
	garbled := (theirs.kind == atype.String) != (ours.kind == atype.String) && cmp.Or(theirs.family(), ours.family()) == atype.Decimal
	switch {
	case isPlain && !garbled, t == nil && theirs.family() != ours.family():
		theirs = ours
	case theirs.family() != ours.family():
		return fmt.Errorf("it is registered as %v, not as %v", theirs, ours)
	case m.takesRawValue(t, ours) && (theirs.name != ours.name || theirs.scale != ours.scale):
		return fmt.Errorf("it is registered as %v, and a %v cannot be converted to or from %v", theirs, t, ours)
	}
	if other, ok := m.wanted[own]; ok && other != theirs && t != nil {
		return fmt.Errorf("it is registered as %v, but another use of its type is %v", theirs, other)
	}
	if _, ok := m.wanted[own]; !ok || t != nil {
		m.wanted[own] = theirs
	}
	return nil
}

// takesRawValue reports whether t may hold a number or bytes without their unit.
func (m *logicalMatch) takesRawValue(t reflect.Type, l logicalType) bool {
	switch t {
	case nil:
		return false
	case reflect.TypeFor[time.Duration]():
		return l.family() != "time"
	case reflect.TypeFor[json.Number]():
		return l.family() != atype.Decimal
	}
	switch t.Kind() {
	case reflect.Struct, reflect.String:
		return false
	case reflect.Float32, reflect.Float64:
		return l.family() != atype.Decimal
	case reflect.Interface:
		return m.writing
	default:
		return true
	}
}

// readerBranch returns the branch of a reader's union that reads the writer's type, or nil.
func readerBranch(union, written *avroType) *avroType {
	promotions := map[string]string{atype.Int: atype.Long, atype.String: atype.Bytes, atype.Bytes: atype.String}
	return cmp.Or(
		union.branch(func(b *avroType) bool { return b.kind == written.kind && b.accepts(written.name) }),
		union.branch(func(b *avroType) bool { return b.kind == written.kind && shortName(b.name) == shortName(written.name) }),
		union.branchNamed(promotions[written.kind]),
		union.branch(func(b *avroType) bool {
			return b.node.LogicalType == atype.TimeMillis && written.node.LogicalType == atype.TimeMicros
		}),
	)
}

// writerField returns the index of the field that a reader's field is read from, or -1.
func writerField(written *avroType, field avro.SchemaField) int {
	for _, name := range append([]string{field.Name}, field.Aliases...) {
		if i := slices.IndexFunc(written.node.Fields, func(f avro.SchemaField) bool { return f.Name == name }); i >= 0 {
			return i
		}
	}
	return -1
}

// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"log/slog"
	"math/big"
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
)

type (
	opened struct {
		ID string `avro:"id"`
	}
	closed opened
	// anyEvent's name matches neither shop.Opened nor shop.Closed.
	anyEvent opened
	choice   struct {
		Opened *opened `avro:"shop.Opened"`
		Closed *closed `avro:"shop.Closed"`
	}
	colour string

	// The type with[T] is a record whose field v has the type under test.
	with[T any] struct {
		V T `avro:"v"`
	}
)

var (
	openedAvro = avroText("shop.Opened", idField)
	closedAvro = avroText("shop.Closed", idField)
	eventUnion = "[" + openedAvro + "," + closedAvro + `,"null"]`
)

func withAvro(fieldType string) string { return avroText("With", `{"name":"v","type":`+fieldType+`}`) }

// withField is like &with[T]{v}, where T is the dynamic type of v.
func withField(v any) any {
	record := reflect.New(reflect.StructOf([]reflect.StructField{{Name: "V", Type: reflect.TypeOf(v), Tag: `avro:"v"`}}))
	record.Elem().Field(0).Set(reflect.ValueOf(v))
	return record.Interface()
}

func logical(kind, name string) string { return `{"type":"` + kind + `","logicalType":"` + name + `"}` }

func arrayOf(items string) string { return `{"type":"array","items":` + items + `}` }

func mapOf(values string) string { return `{"type":"map","values":` + values + `}` }

func enumOf(name string) string { return `{"type":"enum","name":"` + name + `","symbols":["RED"]}` }

func TestPublishedValueGetsTheMatchingUnionBranch(t *testing.T) {
	type record = map[string]any
	type inner struct {
		Event closed `avro:"v"`
		Skip  int    `avro:"skip,omitzero"`
	}
	type embedding struct{ inner }
	type unexported struct {
		anyEvent `avro:"v"`
	}
	optionalAvro := avroText("Optional", centsField) // any map matches this record, because its only field has a default
	skipField := `{"name":"skip","type":"int","default":3}`
	for name, c := range map[string]struct {
		union  string
		value  any
		option Option
		want   string
	}{
		"struct by name":        {eventUnion, closed{"a"}, nil, "\x02\x02a"},
		"pointer by name":       {eventUnion, &opened{"a"}, nil, "\x00\x02a"},
		"struct by its schema":  {eventUnion, anyEvent{"a"}, WithSchema[anyEvent](Avro, closedAvro), "\x02\x02a"},
		"nil":                   {eventUnion, (*closed)(nil), nil, "\x04"},
		"choice":                {eventUnion, choice{Closed: &closed{"a"}}, nil, "\x02\x02a"},
		"empty choice":          {eventUnion, choice{}, nil, "\x04"},
		"choice without union":  {closedAvro, choice{Closed: &closed{"a"}}, nil, "\x02a"},
		"tagged map":            {eventUnion, record{"shop.Closed": record{"id": "a"}}, nil, "\x02\x02a"},
		"only fitting record":   {"[" + placedAvro + "," + closedAvro + "]", anyEvent{"a"}, nil, "\x02\x02a"},
		"array":                 {arrayOf(eventUnion), []any{closed{"a"}, opened{"b"}}, nil, "\x04\x02\x02a\x00\x02b\x00"},
		"map":                   {mapOf(eventUnion), map[string]closed{"k": {"a"}}, nil, "\x02\x02k\x02\x02a\x00"},
		"embedded and omitzero": {avroText("E", `{"name":"v","type":`+eventUnion+`}`, skipField), embedding{inner{Event: closed{"a"}}}, nil, "\x02\x02a\x06"},
		"enum by name":          {"[" + enumOf("Light") + `,"string",` + enumOf("Colour") + "]", colour("RED"), nil, "\x04\x00"},
		"string before enum":    {"[" + enumOf("Light") + `,"string"]`, "RED", nil, "\x02\x06RED"},
		"integer":               {`["double","int","long"]`, 1, nil, "\x04\x02"},
		"integer without long":  {`["double","int"]`, 1, nil, "\x02\x02"},
		"bytes":                 {`["string","bytes"]`, []byte("a"), nil, "\x02\x02a"},
		"nil bytes":             {`["string","bytes","null"]`, []byte(nil), nil, "\x04"},
		"time":                  {`["string",` + logical("int", "date") + "," + logical("long", "timestamp-millis") + "]", time.UnixMilli(1), nil, "\x04\x02"},
		"duration":              {`["long",` + logical("int", "time-millis") + "]", time.Millisecond, nil, "\x02\x02"},
		"decimal":               {`["string",` + decimalAvro(4, 1) + "]", big.NewRat(1, 2), nil, "\x02\x02\x05"},
		"short tag":             {"[" + optionalAvro + "," + closedAvro + "]", record{"Closed": record{"id": "a"}}, nil, "\x02\x02a"},
		"logical tag":           {"[" + optionalAvro + "," + millisAvro + "]", record{"long.timestamp-millis": 1}, nil, "\x02\x02"},
		"field like its record": {`["int",` + avroText("shop.Code", `{"name":"Code","type":"string"}`) + "]", record{"Code": "a"}, nil, "\x02\x02a"},
		"raw timestamp":         {`["double",` + millisAvro + "]", int64(1), nil, "\x02\x02"},
		"whole float":           {`["int","long"]`, 1.0, nil, "\x02\x02"},
		"duration as a number":  {`["double","long"]`, time.Duration(1), nil, "\x02\x02"},
		"choices in a branch":   {`["string",` + arrayOf(eventUnion) + "]", []choice{{Closed: &closed{"a"}}}, nil, "\x02\x02\x02\x02a\x00"},
		"unexported embedded":   {avroText("E", `{"name":"v","type":["string",`+openedAvro+`]}`), unexported{anyEvent{"a"}}, nil, "\x02\x02a"},
		"key like a branch":     {`["string",` + mapOf(`"int"`) + "]", record{"string": 1}, nil, "\x02\x02\x0cstring\x02\x00"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t)
			id := s.add("orders-value", sr.TypeAvro, withAvro(c.union))
			wantPayload(t, s.client(c.option), Avro, withField(c.value), id, c.want)
		})
	}
}

func TestPublishedValueWithoutOneBranchIsRefused(t *testing.T) {
	type twice struct {
		opened
		closed
	}
	cycle := &with[any]{}
	cycle.V = cycle
	for name, c := range map[string]struct {
		union string
		value any
		want  string
	}{
		"struct fits two":    {eventUnion, anyEvent{"a"}, `fits both "shop.Opened" and "shop.Closed"`},
		"map fits two":       {eventUnion, map[string]any{"id": "a"}, "fits both"},
		"record or map":      {"[" + openedAvro + "," + mapOf(`"string"`) + "]", map[string]string{"id": "a"}, "fits both"},
		"symbol of two":      {"[" + enumOf("A") + "," + enumOf("B") + "]", "RED", "fits both"},
		"text or number":     {`["string","int"]`, slog.LevelWarn, "fits both"},
		"name of two":        {"[" + closedAvro + "," + avroText("v2.Closed", idField) + "]", closed{"a"}, "fits both"},
		"lacks its field":    {"[" + openedAvro + "," + avroText("shop.Closed", idField, centsField) + "]", closed{"a"}, "cents"},
		"wrong for its name": {"[" + avroText("shop.Closed", `{"name":"id","type":"int"}`) + "," + mapOf(openedAvro) + "]", closed{"a"}, "int"},
		"two choices":        {eventUnion, choice{&opened{}, &closed{}}, "2 fields"},
		"unknown choice":     {`["null",` + openedAvro + "]", choice{Closed: &closed{}}, `does not allow "shop.Closed"`},
		"field twice":        {`["int",` + avroText("Twice", idField) + "]", twice{}, "several fields"},
		"fits none":          {eventUnion, 1, "no matching branch"},
		"cycle":              {`["null","With",` + openedAvro + "]", cycle, "contain itself"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t)
			s.add("orders-value", sr.TypeAvro, withAvro(c.union))
			_, err := s.client().Encode(t.Context(), "orders", Avro, withField(c.value))
			wantPermanent(t, err, c.want)
		})
	}
}

func TestReaderKeepsOrAsksForTheBranch(t *testing.T) {
	type record = map[string]any
	type node struct {
		Leaf *closed       `avro:"shop.Closed"`
		Node *with[[]node] `avro:".With"`
	}
	const closedA = "\x02\x02a"
	reordered := withAvro(`["null",` + closedAvro + "," + openedAvro + "]")
	for name, c := range map[string]struct {
		union, body string
		option      Option
		want        any
	}{
		"choice":               {eventUnion, closedA, nil, &with[choice]{choice{Closed: &closed{"a"}}}},
		"null choice":          {eventUnion, "\x04", nil, &with[*choice]{}},
		"choice without union": {closedAvro, "\x02a", nil, &with[choice]{choice{Closed: &closed{"a"}}}},
		"choice with a reader": {eventUnion, closedA, WithSchema[with[choice]](Avro, reordered), &with[choice]{choice{Closed: &closed{"a"}}}},
		"choices in a map":     {mapOf(eventUnion), "\x02\x02k" + closedA + "\x00", nil, &with[map[string]choice]{map[string]choice{"k": {Closed: &closed{"a"}}}}},
		"nested choices": {
			arrayOf(`["With",` + closedAvro + "]"), "\x02\x00\x02" + closedA + "\x00\x00", nil,
			&with[[]node]{[]node{{Node: &with[[]node]{[]node{{Leaf: &closed{"a"}}}}}}},
		},
		"its own record":    {eventUnion, closedA, nil, &with[closed]{closed{"a"}}},
		"a common struct":   {eventUnion, closedA, nil, &with[anyEvent]{anyEvent{"a"}}},
		"interface":         {eventUnion, closedA, nil, &with[any]{record{"id": "a"}}},
		"tagged interface":  {eventUnion, closedA, TaggedUnions(), &with[any]{record{"shop.Closed": record{"id": "a"}}}},
		"tagged whole":      {`["int","long"]`, "\x02\x02", TaggedUnions(), &record{"v": record{"long": int64(1)}}},
		"tagged but typed":  {`["null","string"]`, closedA, TaggedUnions(), &with[string]{"a"}},
		"older nested type": {avroText("Old", centsField), "\x02", nil, &with[closed]{}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t)
			wantRecord(t, s.client(c.option), s.payload(sr.TypeAvro, withAvro(c.union), c.body), "With", c.want)
		})
	}
}

func TestRecordIsNotReadAsAnother(t *testing.T) {
	const second = "\x02\x02a"
	twoNamespaces := "[" + closedAvro + "," + avroText("billing.Closed", idField) + "]"
	for name, c := range map[string]struct {
		union, body string
		option      Option
		into        any
		want        string
	}{
		"struct of another branch": {eventUnion, second, nil, &with[opened]{}, `field v: a union holds "shop.Closed"`},
		"in a slice":               {arrayOf(eventUnion), "\x02" + second + "\x00", nil, &with[[]*opened]{}, `holds "shop.Closed"`},
		"schema of another branch": {eventUnion, second, WithSchema[anyEvent](Avro, openedAvro), &with[anyEvent]{}, `holds "shop.Closed"`},
		"new branch":               {`["null",` + cancelledAvro + "]", second, nil, &with[choice]{}, "`avro:\"shop.Cancelled\"`"},
		"not a record":             {`["null","string"]`, second, nil, &with[choice]{}, "string"},
		"another namespace":        {twoNamespaces, second, WithSchema[with[any]](Avro, withAvro(eventUnion)), &with[any]{}, "read as one"},
		"nested without tags":      {closedAvro, "\x02a", nil, &with[struct{ ID string }]{}, "`avro:\"id\"`"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t)
			wantPermanent(t, s.client(c.option).Codec().Unmarshal(s.payload(sr.TypeAvro, withAvro(c.union), c.body), c.into), c.want)
		})
	}
}

// SPDX-License-Identifier: Apache-2.0

//go:build integration

package schemaregistry

import (
	"encoding/json"
	"flag"
	"fmt"
	"math"
	"math/big"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"
)

var (
	seed    = flag.Int("seed", 1, "the seed of the differential test")
	schemas = flag.Int("schemas", 250, "how many schemas the differential test generates")
)

const valuesPerSchema = 10

// generated is a test case from the Python script: a schema, a later version of it, payloads that Python
// wrote, and the values that Python read from them with each schema.
type generated struct {
	Writer, Reader string
	Cases          []struct {
		Payload        []byte
		Plain, Evolved any
	}
}

// differential compares Go's results with Python's, and counts the outcomes.
type differential struct {
	t               *testing.T
	same, ambiguous int
	pythonRefused   int
}

func TestAvroAgreesWithPythonOnGeneratedSchemasAndValues(t *testing.T) {
	t.Parallel()
	cmd := python(t, "testdata/differential.py", fmt.Sprint(*seed), fmt.Sprint(*schemas), fmt.Sprint(valuesPerSchema))
	stdin, err := cmd.StdinPipe()
	check(t, err)
	stdout, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() { cmd.Wait() })
	toPython, fromPython := json.NewEncoder(stdin), json.NewDecoder(stdout)

	d := differential{t: t}
	for range *schemas {
		var g generated
		check(t, fromPython.Decode(&g))
		payloads, want := d.readAndWrite(g)
		check(t, toPython.Encode(payloads))
		var got []any
		check(t, fromPython.Decode(&got))
		d.compare(g, "Python read Go's payloads", got, want)
	}
	t.Logf("%d values agree; Go refused to publish %d ambiguous ones, and Python refused to read %d", d.same, d.ambiguous, d.pythonRefused)
	if d.pythonRefused > *schemas*valuesPerSchema/20 {
		t.Error("Python refused over a twentieth of the evolved values, so they were not compared")
	}
}

// readAndWrite decodes Python's payloads in several ways, and encodes the results again. It returns Go's
// payloads, and the values that Python must read from them.
func (d *differential) readAndWrite(g generated) (payloads [][]byte, want []any) {
	s := newServer(d.t)
	id, _, err := header.DecodeID(g.Cases[0].Payload)
	check(d.t, err)
	s.SeedSchema("orders-value", 1, id, sr.Schema{Schema: g.Writer})
	asMap := reflect.TypeFor[map[string]any]()
	written, evolved := structFor(d.t, g.Writer), structFor(d.t, g.Reader)
	tagged, untagged := s.client(TaggedUnions()), s.client()
	reader := s.client(TaggedUnions(), schemaFor(map[string]any{}, g.Reader), schemaFor(reflect.Zero(evolved).Interface(), g.Reader))

	for _, c := range g.Cases {
		decode := func(r *Registry, t reflect.Type) any {
			v := reflect.New(t).Interface()
			if err := r.Codec().Unmarshal(c.Payload, v); err != nil {
				d.t.Fatalf("decode into %v: %v\nwriter: %s\nreader: %s", t, err, g.Writer, g.Reader)
			}
			return v
		}
		values := []any{decode(tagged, asMap), decode(tagged, written)}
		d.compare(g, "Go read Python's payload", describeAll(values...), []any{c.Plain, c.Plain})
		got := describeAll(decode(reader, asMap), decode(reader, evolved))
		if _, refused := c.Evolved.(string); refused {
			d.pythonRefused++
		} else {
			d.compare(g, "Go read it with the later schema", got, []any{c.Evolved, c.Evolved})
		}

		for i, v := range append(values, decode(untagged, asMap)) {
			m, err := untagged.Encode(d.t.Context(), "orders", Avro, v)
			if i == len(values) && err != nil && strings.Contains(err.Error(), "fits both") {
				d.ambiguous++
				continue
			}
			if err != nil {
				d.t.Fatalf("%v\nwriter: %s", err, g.Writer)
			}
			payloads, want = append(payloads, m.Payload), append(want, c.Plain)
		}
	}
	return payloads, want
}

func (d *differential) compare(g generated, what string, got, want []any) {
	if !reflect.DeepEqual(got, want) {
		d.t.Fatalf("%s (-got +want):\n%s\nwriter: %s\nreader: %s", what, cmp.Diff(got, want), g.Writer, g.Reader)
	}
	d.same += len(got)
}

func structFor(t *testing.T, text string) reflect.Type {
	root, err := linkAvro(avro.MustParse(text))
	check(t, err)
	return goTypeFor(root, nil)
}

// goTypeFor returns the Go type that a user might declare for an Avro type. outer lists the enclosing records.
func goTypeFor(a *avroType, outer []*avroType) reflect.Type {
	leaves := map[string]any{
		"boolean": false, "int": int32(0), "long": int64(0), "float": float32(0), "double": 0.0,
		"string": "", "enum": "", "uuid": "", "bytes": []byte{}, "fixed": []byte{}, "decimal": &big.Rat{},
		"date": time.Time{}, "timestamp": time.Time{}, "local-timestamp": time.Time{}, "time": time.Duration(0),
	}
	for _, kind := range []string{logicalTypeOf(a).family(), a.kind} {
		if leaf, ok := leaves[kind]; ok {
			return reflect.TypeOf(leaf)
		}
	}
	var fields []reflect.StructField
	add := func(tag string, t reflect.Type) {
		fields = append(fields, reflect.StructField{Name: fmt.Sprint("F", len(fields)), Type: t, Tag: reflect.StructTag(`avro:"` + tag + `"`)})
	}
	branches := valueBranches(a)
	switch {
	case a.kind == "array":
		return reflect.SliceOf(goTypeFor(a.members[0], outer))
	case a.kind == "map":
		return reflect.MapOf(reflect.TypeFor[string](), goTypeFor(a.members[0], outer))
	case a.kind == "record" && !slices.Contains(outer, a):
		for i, field := range a.node.Fields {
			add(field.Name, goTypeFor(a.members[i], append(outer, a)))
		}
	case a.kind == "union" && !slices.ContainsFunc(branches, func(b *avroType) bool { return b.kind != "record" }):
		for _, record := range branches {
			add(record.name, reflect.PointerTo(goTypeFor(record, outer)))
		}
	case a.kind == "union" && len(branches) == 1:
		return reflect.PointerTo(goTypeFor(branches[0], outer))
	default:
		return reflect.TypeFor[any]()
	}
	return reflect.StructOf(fields)
}

func describeAll(values ...any) (described []any) {
	for _, v := range values {
		described = append(described, describe(reflect.ValueOf(v)))
	}
	return described
}

// otherBranch matches the names of the generated branches that are not records.
var otherBranch = regexp.MustCompile(`^(boolean|int|long|float|double|bytes|string|array|map|.*\.[EF]\d+)$`)

// describe converts a value to a notation that both Go and Python can produce exactly.
func describe(v reflect.Value) any {
	if !v.IsValid() {
		return nil
	}
	if v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		return describe(v.Elem())
	}
	switch value := v.Interface().(type) {
	case bool:
		return value
	case string:
		return "string " + value
	case int32, int64:
		return fmt.Sprint("int ", value)
	case float32, float64:
		if math.IsNaN(v.Float()) {
			return "float NaN"
		}
		return fmt.Sprintf("float %016x", math.Float64bits(v.Float()))
	case []byte:
		return fmt.Sprintf("bytes %x", value)
	case json.Number:
		exact, _ := new(big.Rat).SetString(string(value))
		return "decimal " + exact.RatString()
	case big.Rat:
		return "decimal " + value.RatString()
	case time.Time:
		return fmt.Sprint("time ", value.UnixMicro())
	case time.Duration:
		return fmt.Sprint("duration ", value.Microseconds())
	}
	switch v.Kind() {
	case reflect.Slice:
		items := []any{}
		for _, item := range v.Seq2() {
			items = append(items, describe(item))
		}
		return items
	case reflect.Map:
		entries := map[string]any{}
		for key, value := range v.Seq2() {
			if otherBranch.MatchString(key.String()) {
				return describe(value)
			}
			entries[key.String()] = describe(value)
		}
		return entries
	default:
		return describeStruct(v)
	}
}

func describeStruct(v reflect.Value) any {
	fields := map[string]any{}
	for field, value := range v.Fields() {
		if tag := field.Tag.Get("avro"); !strings.Contains(tag, ".") || !value.IsNil() {
			fields[tag] = describe(value)
		}
	}
	if len(fields) == 0 {
		return nil // a union struct with no branch set
	}
	return fields
}

// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"
)

var (
	millisAvro = logical("long", "timestamp-millis")
	microsAvro = logical("long", "timestamp-micros")
	moment     = time.Date(2026, 1, 2, 3, 4, 5, 678_901_234, time.UTC)
)

func decimalAvro(precision, scale int) string {
	return fmt.Sprintf(`{"type":"bytes","logicalType":"decimal","precision":%d,"scale":%d}`, precision, scale)
}

func fixedAvro(size int, logicalType string) string {
	return fmt.Sprintf(`{"type":"fixed","name":"F","size":%d,"logicalType":%s}`, size, logicalType)
}

func varint(n int64) string { return string(binary.AppendVarint(nil, n)) }

// schemaFor is like WithSchema for the type of v. It returns a nil Option if text is empty.
func schemaFor(v any, text string) Option {
	if text == "" {
		return nil
	}
	return func(o *options) error { return o.local.add(indirect(reflect.TypeOf(v)), Avro, text) }
}

func TestEachLogicalTypeInBothDirections(t *testing.T) {
	id := [16]byte{15: 1}
	local := moment.In(time.FixedZone("", 3600))
	for name, c := range map[string]struct {
		avroType, body string
		sent, received any
	}{
		"date":                   {logical("int", "date"), varint(-1), time.Unix(-1, 0).UTC(), time.Unix(-86400, 0)},
		"time-millis":            {logical("int", "time-millis"), varint(1500), 1500 * time.Millisecond, 1500 * time.Millisecond},
		"time-micros":            {logical("long", "time-micros"), varint(1500), 1500 * time.Microsecond, 1500 * time.Microsecond},
		"timestamp-millis":       {millisAvro, varint(moment.UnixMilli()), local, moment.Truncate(time.Millisecond)},
		"timestamp-micros":       {microsAvro, varint(-1), time.UnixMicro(-1), time.UnixMicro(-1)},
		"timestamp-nanos":        {logical("long", "timestamp-nanos"), varint(moment.UnixNano()), local, moment},
		"local-timestamp-millis": {logical("long", "local-timestamp-millis"), varint(3_600_000), time.Unix(0, 0).In(local.Location()), time.Unix(3600, 0)},
		"local-timestamp-micros": {logical("long", "local-timestamp-micros"), varint(1), time.UnixMicro(1).UTC(), time.UnixMicro(1)},
		"local-timestamp-nanos":  {logical("long", "local-timestamp-nanos"), varint(1), time.Unix(0, 1).UTC(), time.Unix(0, 1)},
		"uuid string":            {logical("string", "uuid"), "\x4800000000-0000-0000-0000-000000000001", id, id},
		"uuid fixed":             {fixedAvro(16, `"uuid"`), string(id[:]), id, "00000000-0000-0000-0000-000000000001"},
		"decimal":                {decimalAvro(4, 2), "\x04\xff\x6a", "-1.5", json.Number("-1.50")},
		"decimal fixed":          {fixedAvro(3, `"decimal","precision":4,"scale":2`), "\xff\xff\x6a", -1.5, "-1.50"},
		"big-decimal":            {logical("bytes", "big-decimal"), "\x06\x02\x0f\x02", "1.5", "1.5"},
		"duration":               {fixedAvro(12, `"duration"`), "\x01\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00", avro.Duration{Months: 1, Days: 2}, avro.Duration{Months: 1, Days: 2}},
		"unknown":                {logical("long", "money"), varint(7), 7, int64(7)},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t)
			schemaID := s.add("orders-value", sr.TypeAvro, withAvro(c.avroType))
			wantPayload(t, s.client(), Avro, withField(c.sent), schemaID, c.body)
			wantRecord(t, s.client(), append(frame(schemaID, nil), c.body...), "With", withField(c.received))
		})
	}
}

func TestDecimalInAMapIsANumberThatKeepsItsScale(t *testing.T) {
	const amount = "\x04\x04\xe2"
	money := decimalAvro(16, 2)
	for name, c := range map[string]struct {
		avroType, body, want string
		option               Option
	}{
		"field":        {money, amount, `12.50`, nil},
		"fixed":        {fixedAvro(3, `"decimal","precision":4,"scale":3`), "\xff\xff\x6a", `-0.150`, nil},
		"big-decimal":  {logical("bytes", "big-decimal"), "\x06\x02\x0f\x02", `1.5`, nil},
		"nullable":     {arrayOf(`["null",` + money + "]"), "\x04\x00\x02" + amount + "\x00", `[null,12.50]`, nil},
		"union":        {`["double","string",` + money + "]", "\x04" + amount, `12.50`, nil},
		"tagged union": {`["null",` + money + "]", "\x02" + amount, `{"bytes":12.50}`, TaggedUnions()},
		"map":          {`{"type":"map","values":` + money + "}", "\x02\x02k" + amount + "\x00", `{"k":12.50}`, nil},
		"record":       {avroText("Line", `{"name":"sum","type":`+money+"}"), amount, `{"sum":12.50}`, nil},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t)
			id := s.add("orders-value", sr.TypeAvro, withAvro(c.avroType))
			r := s.client(c.option)
			var decoded map[string]any
			check(t, r.Codec().Unmarshal(append(frame(id, nil), c.body...), &decoded))
			got, err := json.Marshal(decoded["v"])
			check(t, err)
			equal(t, string(got), c.want)
			wantPayload(t, r, Avro, decoded, id, c.body)
		})
	}
}

func TestWritersUnitIsConverted(t *testing.T) {
	micros, exact := varint(moment.UnixMicro()), moment.Truncate(time.Microsecond)
	stamp := func(field, unit string) string { return avroText("Stamp", `{"name":`+field+`,"type":`+unit+`}`) }
	for name, c := range map[string]struct {
		writer, reader, body string
		want                 any
	}{
		"micros as millis": {microsAvro, millisAvro, micros, &with[time.Time]{exact}},
		"millis as micros": {millisAvro, microsAvro, varint(1), &with[time.Time]{time.UnixMilli(1)}},
		"into a string":    {microsAvro, millisAvro, micros, &with[string]{"2026-01-02T03:04:05.678901Z"}},
		"into a map":       {microsAvro, millisAvro, micros, &map[string]any{"v": exact}},
		"in unions":        {`["null",` + microsAvro + "]", "[" + millisAvro + `,"null"]`, "\x02" + micros, &with[*time.Time]{&exact}},
		"in an array":      {arrayOf(microsAvro), arrayOf(`["null",` + millisAvro + "]"), "\x02" + micros + "\x00", &with[[]time.Time]{[]time.Time{exact}}},
		"renamed field":    {stamp(`"at"`, microsAvro), stamp(`"v","aliases":["at"]`, millisAvro), micros, &with[with[time.Time]]{with[time.Time]{exact}}},
		"unit on a field":  {microsAvro, `"long","logicalType":"timestamp-millis"`, micros, &with[time.Time]{exact}},
		"promoted time":    {logical("int", "time-millis"), logical("long", "time-micros"), varint(2), &with[time.Duration]{2 * time.Millisecond}},
		"nullable time":    {logical("long", "time-micros"), `["null",` + logical("int", "time-millis") + "]", varint(2), &with[time.Duration]{2 * time.Microsecond}},
		"decimal scale":    {decimalAvro(5, 3), decimalAvro(4, 2), "\x02\x0f", &with[string]{"0.015"}},
		"Debezium":         {`{"type":"long","connect.name":"io.debezium.time.MicroTimestamp"}`, millisAvro, micros, &with[time.Time]{exact}},
		"plain writer":     {`"long"`, millisAvro, varint(1), &with[time.Time]{time.UnixMilli(1)}},
		"plain reader":     {microsAvro, `"long"`, varint(1), &with[int64]{1}},
		"same unit":        {microsAvro, microsAvro, varint(1), &with[int64]{1}},
		"skipped field":    {stamp(`"at"`, logical("int", "date")), stamp(`"at"`, millisAvro), varint(1), &with[opened]{}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t)
			wantRecord(t, s.client(schemaFor(c.want, withAvro(c.reader))), s.payload(sr.TypeAvro, withAvro(c.writer), c.body), "With", c.want)
		})
	}
}

func TestValueWithAnotherMeaningIsRefused(t *testing.T) {
	stamp := avroText("Stamp", `{"name":"v","type":`+millisAvro+`}`)
	for name, c := range map[string]struct {
		writer, reader string
		into           any
		want           string
	}{
		"raw number":        {microsAvro, millisAvro, &with[int64]{}, "field v: it is registered as timestamp-micros, and a int64 cannot"},
		"raw json.Number":   {microsAvro, millisAvro, &with[json.Number]{}, "a json.Number cannot"},
		"raw Duration":      {microsAvro, millisAvro, &with[time.Duration]{}, "a time.Duration cannot"},
		"raw decimal":       {decimalAvro(4, 1), decimalAvro(4, 2), &with[[]byte]{}, "decimal(4,1)"},
		"date as timestamp": {logical("int", "date"), millisAvro, &with[time.Time]{}, "registered as date, not as timestamp-millis"},
		"local as instant":  {logical("long", "local-timestamp-millis"), millisAvro, &with[time.Time]{}, "local-timestamp-millis"},
		"time as timestamp": {logical("long", "time-micros"), microsAvro, &with[any]{}, "time-micros"},
		"decimal as string": {decimalAvro(4, 2), `"string"`, &with[string]{}, "not as string"},
		"string as decimal": {`"string"`, decimalAvro(4, 2), &with[string]{}, "registered as string"},
		"uuid as decimal":   {fixedAvro(16, `"uuid"`), fixedAvro(16, `"decimal","precision":9`), &with[any]{}, "uuid"},
		"also in a default": {
			avroText("Stamp", `{"name":"v","type":`+microsAvro+`}`), stamp + `},{"name":"w","type":"Stamp","default":{"v":1}`,
			&map[string]any{}, "another use of its type",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t)
			r := s.client(schemaFor(c.into, withAvro(c.reader)))
			wantPermanent(t, r.Codec().Unmarshal(s.payload(sr.TypeAvro, withAvro(c.writer), "\x00"), c.into), c.want)
		})
	}
}

func TestPublishedValueGetsTheRegistrysUnitOrIsRefused(t *testing.T) {
	s := newServer(t)
	id := s.add("orders-value", sr.TypeAvro, withAvro(microsAvro))
	value := with[time.Time]{time.UnixMilli(1)}
	wantPayload(t, s.client(schemaFor(value, withAvro(millisAvro))), Avro, value, id, varint(1000))

	for _, raw := range []any{with[int64]{1}, map[string]any{"v": 1}} {
		_, err := s.client(schemaFor(raw, withAvro(millisAvro))).Encode(t.Context(), "orders", Avro, raw)
		wantPermanent(t, err, "registered as timestamp-micros")
	}
}

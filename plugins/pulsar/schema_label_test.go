// SPDX-License-Identifier: Apache-2.0

package pulsar

import (
	"encoding/binary"
	"strings"
	"testing"

	"github.com/twmb/avro"
)

func asField(t *testing.T, definition string) *avro.Schema {
	t.Helper()
	schema, err := parseAsField(definition)
	if err != nil {
		t.Fatal(err)
	}
	return schema
}

func TestLabelMustGiveTheWritersValuesTheSameMeaning(t *testing.T) {
	const writer = `{"type": "record", "name": "shop.Order", "fields": [
		{"name": "qty", "type": ["null", "int"]}, {"name": "next", "type": ["null", "Order"]},
		{"name": "at", "type": {"type": "long", "logicalType": "timestamp-millis"}},
		{"name": "states", "type": {"type": "array", "items": {"type": "enum", "name": "State", "symbols": ["NEW", "PAID"]}}}]}`
	for _, tt := range []struct {
		from, to string
		want     bool
	}{
		{`shop.`, `Billing$.`, true},
		{`"State"`, `"Status", "doc": "renamed"`, true},
		{`"int"`, `"long", "string"`, true},
		{`"PAID"`, `"PAID", "SENT"`, true},
		{`"qty"`, `"quantity", "aliases": ["qty"]`, true},
		{`"qty"`, `"discount"`, false},
		{`"null", "int"`, `"int", "null"`, false},
		{`"NEW", "PAID"`, `"PAID", "NEW"`, false},
		{`millis`, `micros`, false},
	} {
		label := strings.Replace(writer, tt.from, tt.to, 1)
		if got := sameLayout(asField(t, writer).Root(), asField(t, label).Root()); got != tt.want {
			t.Errorf("%s instead of %s: got %t, want %t", tt.to, tt.from, got, tt.want)
		}
	}
}

func TestPayloadIsCheckedWithoutBuildingItsValue(t *testing.T) {
	const n = 100_000
	label := asField(t, `{"type": "array", "items": {"type": "record", "name": "R", "fields": [{"name": "a", "type": "int"}]}}`)
	payload := append(binary.AppendVarint(nil, n), make([]byte, n+1)...)
	allocations := testing.AllocsPerRun(1, func() {
		if !fits(payload, label) || fits(payload[:n], label) || fits(append(payload, 0), label) {
			t.Error("want only the exact payload to fit")
		}
	})
	if allocations > n/10 {
		t.Errorf("got %v allocations for %d items", allocations, n)
	}
}

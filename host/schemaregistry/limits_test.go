// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
)

var treeAvro = avroText("Tree", `{"name":"children","type":{"type":"array","items":"Tree"}}`)

func TestSchemasAndValuesBeyondALimitAreRefused(t *testing.T) {
	s := newServer(t)
	padded := func(n int) string { return `{"type":"string","doc":"` + strings.Repeat("x", n) + `"}` }
	s.add("half", sr.TypeAvro, padded(maxSchemaBytes/2))

	chain := s.add("link0", sr.TypeAvro, `"int"`)
	for i := range maxReferences + 1 {
		chain = s.add(fmt.Sprint("link", i+1), sr.TypeAvro, `"int"`, fmt.Sprint("link", i))
	}
	doubling, forward := avroText("a.R0"), avroText("a.R0")
	for i := range 16 {
		name, again := fmt.Sprint("a.R", i+1), fmt.Sprintf(`{"name":"b","type":"R%d"}`, i)
		doubling = avroText(name, `{"name":"a","type":`+doubling+`}`, again)
		forward = avroText(name, again, `{"name":"a","type":`+forward+`}`)
	}
	s.add("a.R16", sr.TypeAvro, doubling)

	for name, c := range map[string]struct {
		payload []byte
		want    string
	}{
		"size":                 {s.payload(sr.TypeAvro, padded(maxSchemaBytes), ""), "larger than the limit"},
		"response size":        {s.payload(sr.TypeProtobuf, padded(maxResponseBytes), ""), "larger than the limit"},
		"size with references": {frame(s.add("whole", sr.TypeAvro, padded(maxSchemaBytes/2), "half"), nil), "larger than the limit"},
		"references":           {frame(chain, nil), "more than 100 references"},
		"Avro nesting": {
			s.payload(sr.TypeAvro, strings.Repeat(`{"type":"array","items":`, 1001)+`"int"`+strings.Repeat("}", 1001), "\x00"), "parse the Avro",
		},
		"Avro value nesting": {s.payload(sr.TypeAvro, treeAvro, strings.Repeat("\x02", 1001)+strings.Repeat("\x00", 1002)), "recursion"},
		"empty values":       {frame(s.add("outer", sr.TypeAvro, avroText("O", `{"name":"a","type":"a.R16"}`), "a.R16"), nil), "take no bytes"},
		"forward references": {s.payload(sr.TypeAvro, forward, ""), "before its definition"},
		"empty items":        {s.payload(sr.TypeAvro, `{"type":"array","items":"null"}`, "\x00"), "take no bytes"},
		"protobuf nesting":   {s.payload(sr.TypeProtobuf, strings.Repeat("message A {", 33)+strings.Repeat("}", 33), "\x00"), "more than 32"},
		"protobuf name":      {s.payload(sr.TypeProtobuf, "package "+strings.Repeat("a", 513)+";", "\x00"), "more than 512"},
	} {
		t.Run(name, func(t *testing.T) { wantPermanent(t, s.client().Codec().Unmarshal(c.payload, new(any)), c.want) })
	}
}

func TestFalseArrayLengthsAllocateLittle(t *testing.T) {
	type tree struct {
		Children []tree `avro:"children"`
	}
	const items = 20_000
	s := newServer(t)
	// Each of the 300 nested arrays declares as many items as the whole payload could hold.
	body := append(slices.Repeat(binary.AppendVarint(nil, items), 300), make([]byte, items)...)
	payload := s.payload(sr.TypeAvro, treeAvro, string(body))
	c := s.client().Codec()
	for _, v := range []any{&tree{}, new(any)} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		wantPermanent(t, c.Unmarshal(payload, v), "")
		runtime.ReadMemStats(&after)
		if got := after.TotalAlloc - before.TotalAlloc; got > 16<<20 {
			t.Errorf("decoding %d bytes into %T allocated %d", len(payload), v, got)
		}
	}
	wantRecord(t, s.client(), s.payload(sr.TypeAvro, treeAvro, "\x02\x00\x00"), "Tree", &tree{[]tree{{[]tree{}}}})
}

func TestFullCacheEvictsItsOldestValue(t *testing.T) {
	for size, capacity := range map[int]int{1: maxEntries, maxSchemaBytes: 16, 2 * maxSourceBytes: 1} {
		c := newCache(maxSourceBytes, func(_ context.Context, key int) (int, int, error) { return key, size, nil })
		for key := range capacity + 1 {
			c.get(t.Context(), key)
		}
		equal(t, len(c.values), capacity)
		equal(t, c.values[0] == nil, true)
	}
}

func TestFailuresAreBoundedAndEvictNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCache(maxSourceBytes, func(_ context.Context, key int) (int, int, error) {
			if key != 0 {
				return 0, 0, errors.New("unknown")
			}
			return 0, 1, nil
		})
		for key := range maxEntries + 1 {
			c.get(t.Context(), key)
		}
		_, err := c.get(t.Context(), -1)
		wantOutage(t, err)
		equal(t, len(c.values), 1)

		time.Sleep(retryDelay)
		_, err = c.get(t.Context(), -1)
		wantPermanent(t, err, "unknown")
		equal(t, len(c.loads), 1)
	})
}

func numbered(n int, format string) []string {
	items := make([]string, n)
	for i := range items {
		items[i] = fmt.Sprintf(format, i)
	}
	return items
}

func liveHeap() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func TestManySchemasTakeBoundedMemoryAndOutliveAnOutage(t *testing.T) {
	const fields, schemas = 70, 250 // each schema is 3 kB of text; keeping all of them parsed would take 85 MB
	s := newServer(t)
	text := avroText("R", numbered(fields, `{"name":"f%d","type":["null","int"]}`)...)
	s.fail(answer(200, `{"schema":`+strconv.Quote(text)+`}`)) // the registry returns this schema for every ID
	payload := func(id int) []byte { return append(frame(id, nil), make([]byte, fields)...) }
	c, before := s.client().Codec(), liveHeap()
	for id := range schemas {
		check(t, c.Unmarshal(payload(id), new(any)))
	}
	if got := liveHeap() - before; got > maxCachedBytes {
		t.Errorf("the schemas take %d MiB", got>>20)
	}
	s.fail(answer(503, ""))
	check(t, c.Unmarshal(payload(0), new(any)))
}

func TestCostlySchemasAndValuesAreRefusedCheaply(t *testing.T) {
	s := newServer(t)
	deep := `"int"`
	for i := range 990 {
		deep = avroText(fmt.Sprint("R", i), `{"name":"f","type":`+deep+`}`)
	}
	nulls := avroText("Row", append(numbered(63, `{"name":"f%d","type":"null"}`), `{"name":"b","type":"boolean"}`)...)
	sparse := avroText("Row", numbered(100, `{"name":"f%d","type":["null","int"]}`)...)
	rows := func(count, size int) string { return varint(int64(count)) + strings.Repeat("\x00", count*size+1) }

	for name, c := range map[string]struct {
		payload []byte
		want    string
	}{
		"deep Avro":     {s.payload(sr.TypeAvro, deep, ""), "300 levels"},
		"wide Avro":     {s.payload(sr.TypeAvro, avroText("R", numbered(20_000, `{"name":"f%d","type":"int"}`)...), ""), "48 MiB"},
		"long name":     {s.payload(sr.TypeAvro, avroText(strings.Repeat("a", 513)), ""), "more than 512"},
		"deep protobuf": {s.payload(sr.TypeProtobuf, strings.Repeat("message A {", 50_000), "\x00"), "more than 32"},
		"wide protobuf": {s.payload(sr.TypeProtobuf, strings.Repeat("message A{}", 80_000), "\x00"), "48 MiB"},
		"null fields":   {s.payload(sr.TypeAvro, arrayOf(nulls), rows(100_000, 1)), "as maps"},
		"empty maps":    {s.payload(sr.TypeAvro, arrayOf(mapOf(`"int"`)), rows(200_000, 1)), "as maps"},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		wantPermanent(t, s.client().Codec().Unmarshal(c.payload, new(any)), c.want)
		runtime.ReadMemStats(&after)
		if got := after.TotalAlloc - before.TotalAlloc; got > 32<<20 {
			t.Errorf("%s: allocated %d MiB", name, got>>20)
		}
	}
	check(t, s.client().Codec().Unmarshal(s.payload(sr.TypeAvro, arrayOf(sparse), rows(1000, 100)), new(any)))
}

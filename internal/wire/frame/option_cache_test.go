// SPDX-License-Identifier: Apache-2.0

package frame

import (
	"fmt"
	"testing"
)

func TestOptionCache(t *testing.T) {
	var texts OptionCache
	if texts.Has(nil) {
		t.Error("the zero value has an entry")
	}
	text := []byte(`{"qos":0}`)
	texts.Add(text)
	text[1] = 'x' // the caller may reuse its buffer
	if texts.Has(text) || !texts.Has([]byte(`{"qos":0}`)) {
		t.Error("the cache kept the caller's buffer instead of a copy")
	}
	long := make([]byte, maxCachedSize+1)
	texts.Add(long)
	texts.Add(long[1:])
	if texts.Has(long) || !texts.Has(long[1:]) {
		t.Errorf("texts of %d B are remembered, or those of %d B are not", maxCachedSize+1, maxCachedSize)
	}
	for i := range 10 * maxCachedOptions {
		text := fmt.Appendf(nil, "%d", i)
		texts.Add(text)
		if !texts.Has(text) {
			t.Fatalf("%s is not remembered", text)
		}
		if len(texts.valid) > maxCachedOptions {
			t.Fatalf("%d texts are remembered", len(texts.valid))
		}
	}
	if n := testing.AllocsPerRun(100, func() { texts.Has(text) }); n > 0 {
		t.Errorf("Has made %v allocations", n)
	}
}

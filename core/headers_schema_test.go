// SPDX-License-Identifier: Apache-2.0

package core

import "testing"

func TestSchemaHeaderNeverMakesADeadLetterTooLarge(t *testing.T) {
	h := Headers{{Name: SchemaHeader, Value: []byte("orders@0")}}
	const payload = 100
	needed := int64(payload + h.ForCopy(nil, 1).Size())
	for _, cause := range []*DeadLetter{nil, {Reason: "no"}} {
		for limit, want := range map[int64]bool{needed: true, needed - 1: false} {
			got := h.ForDeadLetter(1, cause, Publishing{Headers: HeadersNativeText, MaxBytes: limit}, payload)
			if got.Has(SchemaHeader) != want {
				t.Errorf("got %v with a limit of %d bytes; want the schema: %t", got, limit, want)
			}
		}
	}
}

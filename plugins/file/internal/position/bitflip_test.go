// SPDX-License-Identifier: Apache-2.0

package position

import (
	"errors"
	"fmt"
	"slices"
	"testing"
)

// A position file with one flipped bit is either refused or loads as a state that was saved earlier.
func TestFlippedBits(t *testing.T) {
	d := &fakeDisk{}
	tr := mustOpen(t, d)
	all := stream(40)
	shown := func(tr *Tracker) string {
		last, ok := tr.Last()
		return fmt.Sprint(tr.IsNew(), tr.Next(), last, ok, pending(tr))
	}
	known := map[string]bool{}
	note := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
		known[shown(mustOpen(t, d.clone()))] = true
	}
	note(tr.Reset(all[0].Place))
	es := tr.Deliver(nil, all[:10], all[10].Place)
	note(tr.Save())
	note(tr.Settle(acks(es[1], es[2], es[9])))
	note(tr.Settle([]Verdict{{Entry: es[0], Requeue: true}, {Entry: es[4], Requeue: true}}))
	for range 2 {
		tr.PeekRedelivery()
		tr.Redeliver()
	}
	note(tr.Save())
	tr.Advance(all[20].Place)
	note(tr.Save())
	es = append(es, tr.Deliver(nil, all[20:30], all[30].Place)...)
	note(tr.Save())
	note(tr.Settle(acks(es[3], es[12])))
	refused := 0
	for at := range d.bytes {
		// Most of the file is empty, so test only every 256th byte of the empty parts.
		near := d.bytes[max(at-16, 0):min(at+16, len(d.bytes))]
		if at%256 != 0 && (slices.Max(near) == 0 || d.bytes[at] == 0 && at > holderOffset) {
			continue
		}
		for bit := range 8 {
			broken := d.clone()
			broken.bytes[at] ^= 1 << bit
			again, err := open(broken, "test.pos")
			var corrupt *CorruptError
			switch {
			case errors.As(err, &corrupt):
				refused++
			case err != nil:
				t.Fatalf("byte %d, bit %d: %v", at, bit, err)
			case !known[shown(again)]:
				t.Fatalf("byte %d, bit %d: %s", at, bit, shown(again))
			}
		}
	}
	if refused == 0 {
		t.Error("no flipped bit was refused")
	}
}

// SPDX-License-Identifier: Apache-2.0

package position

import (
	"os"
	"strconv"
	"testing"
)

func pid() string { return strconv.Itoa(os.Getpid()) }

// The saved position stops advancing once it tracks MaxUnsettled unacked records.
func TestUnsettledRecordsAreBounded(t *testing.T) {
	const more = 500
	s, d := stream(MaxUnsettled+more+1), &fakeDisk{}
	tr := mustOpen(t, d)
	if err := tr.Reset(s[0].Place); err != nil {
		t.Fatal(err)
	}
	var es []*Entry
	for i := 0; i+1 < len(s); i += more {
		n := min(i+more, len(s)-1)
		es = tr.Deliver(es, s[i:n], s[n].Place)
		if err := tr.Save(); err != nil {
			t.Fatal(err)
		}
	}
	if !tr.Full() || tr.Unsettled() != MaxUnsettled || len(es) != MaxUnsettled+more {
		t.Fatalf("full %v, %d unsettled, %d entries", tr.Full(), tr.Unsettled(), len(es))
	}
	if got, want := tr.Next(), s[MaxUnsettled].Place; got != want {
		t.Errorf("next is %v, want the first untracked record, %v", got, want)
	}
	// Records beyond the limit are not saved, but can still be redelivered and acked.
	beyond := es[MaxUnsettled:]
	if err := tr.Settle([]Verdict{{Entry: beyond[0], Requeue: true}}); err != nil {
		t.Fatal(err)
	}
	if e := tr.PeekRedelivery(); e == nil || e.Place != beyond[0].Place {
		t.Fatalf("waiting: %v", e)
	}
	if e := tr.Redeliver(); e.Attempt != 2 {
		t.Errorf("attempt %d, want 2", e.Attempt)
	} else if err := tr.Settle(acks(append(beyond[1:], e)...)); err != nil {
		t.Fatal(err)
	}
	tr.Advance(s[MaxUnsettled+more].Place)
	if err := tr.Settle(acks(es[1:MaxUnsettled]...)); err != nil {
		t.Fatal(err)
	}
	again := mustOpen(t, d.clone())
	if again.Unsettled() != 1 || again.Next() != s[MaxUnsettled].Place || again.Full() {
		t.Errorf("%d unsettled, next %v, full %v", again.Unsettled(), again.Next(), again.Full())
	}
	if n := len(d.bytes); n > slotsOffset+2*slotSize {
		t.Errorf("%d bytes", n)
	}
}

func TestLargestStateFitsInASlot(t *testing.T) {
	tr := mustOpen(t, &fakeDisk{})
	tr.stored.next = Place{Created: 1 << 62, Offset: 1 << 62}
	for i := range MaxUnsettled {
		tr.list.push(&Entry{Place: Place{Created: int64(i%2) << 62, Offset: int64(i%2) << 62}, Attempt: 1<<32 - 1})
	}
	if n := len(tr.encodeSnapshot()); n > slotSize {
		t.Errorf("%d bytes, a slot has %d", n, slotSize)
	}
}

// The position file does not grow with the number of settled records.
func TestSizeIsBounded(t *testing.T) {
	s, d := stream(2001), &fakeDisk{}
	tr := mustOpen(t, d)
	if err := tr.Reset(s[0].Place); err != nil {
		t.Fatal(err)
	}
	used := 0
	for round := range 500 {
		i := round * 4
		es := tr.Deliver(nil, s[i:i+4], s[i+4].Place)
		if err := tr.Save(); err != nil {
			t.Fatal(err)
		}
		for range 20 { // each round appends a change to the position file
			if err := tr.Settle([]Verdict{{Entry: es[0], Requeue: true}}); err != nil {
				t.Fatal(err)
			}
			es[0] = tr.Redeliver()
			if err := tr.Save(); err != nil {
				t.Fatal(err)
			}
		}
		if err := tr.Settle(acks(es...)); err != nil {
			t.Fatal(err)
		}
		used = max(used, tr.store.end)
	}
	if used > minLogSize+4096 {
		t.Errorf("a slot took %d bytes, with %d for changes", used, minLogSize)
	}
	if again := mustOpen(t, d.clone()); again.Unsettled() != 0 || again.Next() != s[2000].Place {
		t.Errorf("%d unsettled, next %v", again.Unsettled(), again.Next())
	}
}

// benchmarkTracker delivers and settles batches while some older records stay
// unsettled.
func benchmarkTracker(b *testing.B, holes int) {
	const batch = 256
	s := stream(batch + 1)
	tr, err := Open(b.TempDir(), "bench", "orders", "")
	if err != nil {
		b.Fatal(err)
	}
	defer tr.Close()
	if err := tr.Reset(s[0].Place); err != nil {
		b.Fatal(err)
	}
	for range holes {
		tr.Release(tr.Deliver(nil, s[:1], s[1].Place)...)
	}
	var es []*Entry
	vs := make([]Verdict, batch)
	b.ReportAllocs()
	for b.Loop() {
		es = tr.Deliver(es[:0], s[:batch], s[batch].Place)
		if err := tr.Save(); err != nil {
			b.Fatal(err)
		}
		for i, e := range es {
			vs[i] = Verdict{Entry: e}
		}
		if err := tr.Settle(vs); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*batch), "ns/record")
}

func BenchmarkTracker(b *testing.B) {
	for _, holes := range []int{0, 1000, MaxUnsettled - 1000} {
		b.Run(strconv.Itoa(holes)+"holes", func(b *testing.B) { benchmarkTracker(b, holes) })
	}
}

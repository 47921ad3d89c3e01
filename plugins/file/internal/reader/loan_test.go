// SPDX-License-Identifier: Apache-2.0

package reader

import (
	"bytes"
	"fmt"
	"sync"
	"testing"
)

// Released buffers are reused. A batch that is never released stays intact, whatever is read later.
func TestReleasedBuffersAreReused(t *testing.T) {
	const n, size = 4000, 300
	s := newStream(1<<20, created)
	for i := range n {
		key := fmt.Sprintf("orders%d", i%3)
		s.add(key, payload(key, s.seqs[key]+1, size))
	}
	path := pathOf(t)
	s.write(t, path)
	for _, cursors := range []int{1, 3} {
		t.Run(fmt.Sprint(cursors), func(t *testing.T) {
			r := open(t, path, Options{Chunk: 20 << 10, Cache: 100 << 10})
			for range 3 {
				var tasks sync.WaitGroup
				for k := range cursors {
					tasks.Go(func() { replayAndRelease(t, r, n, size, k) })
				}
				tasks.Wait()
			}
			if n := r.cursorCount.Load(); n != 0 {
				t.Errorf("%d cursors are counted after all were closed", n)
			}
			if cursors == 1 && len(r.cache.spareBuffers) == 0 {
				t.Error("no buffer was freed for reuse")
			}
		})
	}
}

func TestCursorDoesNotKeepTheRecordsThatItSkips(t *testing.T) {
	s := newStream(1<<20, created)
	for range 1000 {
		s.add("other", make([]byte, 300))
	}
	s.add("orders", nil)
	path := pathOf(t)
	s.write(t, path)
	c := cursor(t, open(t, path, Options{Chunk: 20 << 10}), "orders", Start{}, true)
	if b, err := c.Next(t.Context(), 1, 0); err != nil || len(b.Records) != 1 {
		t.Fatalf("got %d records, %v; want 1", len(b.Records), err)
	}
	if n := len(c.consumed); n > 1 {
		t.Errorf("the cursor keeps %d chunks, want only that of its record", n)
	}
}

// replayAndRelease replays the file, keeping a few batches and releasing the rest.
func replayAndRelease(t *testing.T, r *Reader, n, size, kind int) {
	c := cursor(t, r, "orders*", Start{}, true)
	defer c.Close()
	var kept []Record
	total := 0
	for i := 0; ; i++ {
		b, err := c.Next(t.Context(), 20, 0)
		if err != nil {
			t.Error(err)
			return
		}
		verify(t, b.Records, size)
		total += len(b.Records)
		switch {
		case i%(kind+40) == 0:
			kept = append(kept, b.Records...)
		case i%30 == 3 && len(b.Records) > 0: // reread one record and keep it
			rec, err := c.Read(t.Context(), b.Records[0].At)
			if err != nil {
				t.Error(err)
				return
			}
			kept = append(kept, rec)
			c.ReleaseBatch()
		default:
			c.ReleaseBatch()
		}
		if b.CaughtUp {
			break
		}
	}
	verify(t, kept, size)
	if total != n {
		t.Errorf("%d records, want %d", total, n)
	}
}

func verify(t *testing.T, rs []Record, size int) {
	t.Helper()
	for i := range rs {
		if want := payload(rs[i].Key, rs[i].Sequence, size); !bytes.Equal(rs[i].Payload, want) {
			t.Errorf("%s %d reads %q, want %q", rs[i].Key, rs[i].Sequence, rs[i].Payload, want)
			return
		}
	}
}

// A batch continues across chunk boundaries, up to its limits, while more records are available.
func TestBatchSpansChunks(t *testing.T) {
	const n, size = 1000, 300
	s := newStream(1<<20, created)
	for range n {
		s.add("orders", payload("orders", s.seqs["orders"]+1, size))
	}
	path := pathOf(t)
	s.write(t, path)
	for _, limit := range []struct {
		most  int
		bytes int64
		want  int
	}{{64, 0, 64}, {1000, 0, 1000}, {0, 0, 1}, {1000, 40 * size, 40}} {
		r := open(t, path, Options{Chunk: 4 << 10})
		c := cursor(t, r, "orders", Start{}, true)
		b, err := c.Next(t.Context(), limit.most, limit.bytes)
		if err != nil {
			t.Fatal(err)
		}
		verify(t, b.Records, size)
		if got := len(b.Records); got < limit.want || limit.most > 0 && got != limit.want {
			t.Errorf("%d records with limits of %d and %d bytes, want %d", got, limit.most, limit.bytes, limit.want)
		}
		c.Close()
	}
}

// SPDX-License-Identifier: Apache-2.0

package reader

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/longshore-go/longshore/plugins/internal/poison"
)

// lentBatch is a batch that a host has not released yet.
type lentBatch struct {
	records []Record
	loan    *Loan
}

// sizeOf derives a record's size from its sequence. Most records are small, and some exceed a chunk.
func sizeOf(seq uint64) int {
	if seq%61 == 0 {
		return int(seq * 41 % 50_000)
	}
	return int(seq * 7 % 700)
}

// patternedPayload returns a payload in which every byte is derived from key and seq.
func patternedPayload(key string, seq uint64) []byte {
	p := payload(key, seq, sizeOf(seq))
	for i := range p[len(key)+2:] {
		p[len(key)+2+i] = byte(seq*uint64(i+1)*2654435761>>13) ^ key[len(key)-1]
	}
	return p
}

// writeMixedFile writes a file with records of all sizes under three keys.
func writeMixedFile(t *testing.T, n int) (path string, starts []int64) {
	t.Helper()
	s := newStream(16<<10, created)
	for i := range n {
		key := fmt.Sprint("orders", i%3)
		seq := s.seqs[key] + 1
		s.add(key, patternedPayload(key, seq))
	}
	path = pathOf(t)
	s.write(t, path)
	return path, s.starts
}

// intact checks that each record has the payload that was written, and reports whether all do.
func intact(t *testing.T, what string, rs []Record) bool {
	t.Helper()
	for i := range rs {
		if r := &rs[i]; !bytes.Equal(r.Payload, patternedPayload(r.Key, r.Sequence)) {
			t.Errorf("%s: %s %d reads %.60q", what, r.Key, r.Sequence, r.Payload)
			return false
		}
	}
	return true
}

// Lent records stay intact until their loan is released, and records that were never lent stay intact forever.
// Meanwhile, concurrent cursors open, close, seek and reread, and the cache evicts the chunks that they share.
func TestLentMemoryUnderLoad(t *testing.T) {
	const n, cursors, rounds = 2000, 4, 4
	path, starts := writeMixedFile(t, n)
	r := open(t, path, Options{Chunk: 20 << 10, Cache: 150 << 10})
	back := make(chan lentBatch, 64) // a separate goroutine releases these batches
	var releasing, reading sync.WaitGroup
	releasing.Go(func() {
		var held []lentBatch
		for l := range back {
			held = append(held, l)
			if len(held) > 40 {
				k := rand.IntN(len(held))
				intact(t, "lent", held[k].records)
				held[k].loan.Release()
				held[k] = held[len(held)-1]
				held = held[:len(held)-1]
			}
		}
		for _, l := range held {
			intact(t, "lent at the end", l.records)
			l.loan.Release()
		}
	})
	for k := range cursors {
		reading.Go(func() {
			for round := range rounds {
				if k == 0 || round%cursors != k { // skip some rounds, to vary the number of open cursors
					readRandomly(t, r, []string{"orders*", "orders1"}[(k+round)%2], starts, back)
				}
			}
		})
	}
	reading.Wait()
	for range 2 { // finish with a single cursor
		readRandomly(t, r, "orders*", starts, back)
	}
	close(back)
	releasing.Wait()
	if len(r.cache.spareBuffers) == 0 {
		t.Error("no buffer was freed for reuse")
	}
}

// readRandomly replays the file with random seeks. It lends, releases or keeps each batch at random.
func readRandomly(t *testing.T, r *Reader, name string, starts []int64, back chan<- lentBatch) {
	c := cursor(t, r, name, Start{}, true)
	defer c.Close()
	var kept []Record
	for seeks := 0; ; {
		b, err := c.Next(t.Context(), 1+rand.IntN(80), int64(1+rand.IntN(60_000)))
		if err != nil {
			t.Error(err)
			return
		}
		if !intact(t, "read", b.Records) {
			return
		}
		switch rand.IntN(12) {
		case 0:
			kept = append(kept, b.Records...)
		case 1, 2:
			c.ReleaseBatch()
		default:
			l := lentBatch{slices.Clone(b.Records), new(Loan)}
			c.Lend(l.loan)
			back <- l
		}
		if rand.IntN(10) == 0 {
			rec, err := c.Read(t.Context(), Place{created, starts[rand.IntN(len(starts))]})
			if err != nil {
				t.Error(err)
				return
			}
			kept = append(kept, rec)
		}
		if rand.IntN(30) == 0 && seeks < 4 {
			seeks++
			at := Place{created, starts[rand.IntN(len(starts))]}
			if err := c.Seek(t.Context(), Start{Kind: At, At: at}); err != nil {
				t.Error(err)
				return
			}
			continue
		}
		if b.CaughtUp {
			break
		}
	}
	intact(t, "kept", kept)
}

// Poison builds overwrite released memory at once. The other loan tests rely on this to detect early reuse.
func TestReleasedMemoryIsPoisoned(t *testing.T) {
	if !poison.On {
		t.Skip("needs the race detector or the tag poison")
	}
	path, _ := writeMixedFile(t, 400)
	r := open(t, path, Options{Chunk: 20 << 10})
	c := cursor(t, r, "orders*", Start{}, true)
	defer c.Close()
	var loan Loan
	var first []byte
	for range 2 { // the second batch moves the cursor past the first batch's chunk
		b, err := c.Next(t.Context(), 200, 0)
		if err != nil {
			t.Fatal(err)
		}
		if first == nil {
			for _, rec := range b.Records {
				if len(rec.Payload) > 100 {
					first = rec.Payload
					break
				}
			}
			c.Lend(&loan)
		}
	}
	if bytes.Count(first, []byte{poison.Byte}) == len(first) {
		t.Fatal("overwritten while lent")
	}
	loan.Release()
	if bytes.Count(first, []byte{poison.Byte}) != len(first) {
		t.Errorf("not overwritten after Release: %.40q", first)
	}
}

// Next on a closed cursor must not evict chunks from the cache, because another cursor may still need them.
func TestNextOnAClosedCursorEvictsNothing(t *testing.T) {
	path, _ := writeMixedFile(t, 400)
	r := open(t, path, Options{Chunk: 20 << 10})
	a, b := cursor(t, r, "orders*", Start{}, true), cursor(t, r, "orders*", Start{}, true)
	defer b.Close()
	if _, err := a.Next(t.Context(), 400, 0); err != nil {
		t.Fatal(err)
	}
	a.ReleaseBatch()
	if len(a.consumed) == 0 {
		t.Fatal("no chunk was passed")
	}
	before := len(b.src.chunks)
	a.Close()
	if _, err := a.Next(t.Context(), 400, 0); !errors.Is(err, ErrClosed) {
		t.Errorf("Next of a closed cursor: %v", err)
	}
	if n := len(b.src.chunks); n != before || len(r.cache.spareBuffers) > 0 {
		t.Errorf("%d of %d chunks are left, %d buffers are free for reuse", n, before, len(r.cache.spareBuffers))
	}
}

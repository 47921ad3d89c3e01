// SPDX-License-Identifier: Apache-2.0

package reader

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/longshore-go/longshore/internal/base/osfile"
	"github.com/longshore-go/longshore/plugins/file/internal/segment"
)

func checkUnread(t *testing.T, k *Counter, want int) {
	t.Helper()
	if got, err := k.Unread(t.Context()); got != want || err != nil {
		t.Fatalf("got %d unread records, %v; want %d", got, err, want)
	}
}

func TestCounterAgreesWithAReplayFromTheCursor(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		path, s := pathOf(t), newStream(1024, created)
		s.write(t, path)
		r := open(t, path, Options{NoNotify: true, Poll: time.Hour, Chunk: 2 << 10})
		name := rapid.SampledFrom([]string{"orders", "*", "k*"}).Draw(rt, "name")
		c := cursor(t, r, name, Start{}, false)
		k := c.Counter()
		k.spanBytes = 3000
		remaining := func() int {
			r.watcher.wake()
			replay := cursor(t, r, name, Start{Kind: At, At: c.Place()}, true)
			defer replay.Close()
			return len(readReplay(t, replay).records)
		}
		var rotations uint64
		rt.Repeat(map[string]func(*rapid.T){
			"append": func(rt *rapid.T) {
				from := len(s.b)
				for range rapid.IntRange(1, 20).Draw(rt, "records") {
					s.fill(rapid.SampledFrom([]string{"orders", "k1", "k2"}).Draw(rt, "key"), 1, rapid.IntRange(0, 1500).Draw(rt, "size"))
				}
				appendTo(t, path, s.b[from:])
			},
			"restart the sequences": func(*rapid.T) { clear(s.seqs) },
			"rotate": func(*rapid.T) {
				rotations++
				s = rotate(t, s, path, rotations)
			},
			"read": func(rt *rapid.T) {
				if remaining() > 0 {
					if _, err := c.Next(t.Context(), rapid.IntRange(1, 10).Draw(rt, "records"), 0); err != nil {
						rt.Fatal(err)
					}
				}
			},
			"seek": func(rt *rapid.T) {
				if err := c.Seek(t.Context(), Start{Kind: rapid.SampledFrom([]StartKind{Beginning, End}).Draw(rt, "to")}); err != nil {
					rt.Fatal(err)
				}
			},
			"count": func(rt *rapid.T) {
				got, err := k.Unread(t.Context())
				if want := remaining(); got != want || err != nil {
					rt.Fatalf("got %d unread records, %v; want %d", got, err, want)
				}
			},
		})
		if err := r.Close(t.Context()); err != nil {
			rt.Fatal(err)
		}
	})
}

func TestCounterReadsRecordsOnceAndCachesNothing(t *testing.T) {
	path, s := pathOf(t), newStream(1<<20, created)
	s.fill("orders", 10_000, 1000)
	s.write(t, path)
	r := open(t, path, Options{})
	c := cursor(t, r, "orders", Start{}, false)
	k := c.Counter()
	checkUnread(t, k, 10_000)
	if r.cache.used != 0 {
		t.Errorf("the cache has %d bytes, want none", r.cache.used)
	}

	before := r.bytesRead.Load()
	s.appendRecords(t, path, 5)
	checkUnread(t, k, 10_005)
	if got := r.bytesRead.Load() - before; got > 1000 {
		t.Errorf("read %d bytes for five small records", got)
	}

	readN(t, c, 100)
	before = r.bytesRead.Load()
	checkUnread(t, k, 9905)
	if got := r.bytesRead.Load() - before; got > defaultSpanBytes+defaultChunk {
		t.Errorf("read %d bytes after the cursor moved, want about one span", got)
	}
}

// endsAfter is a context that reports cancellation after a set number of checks.
type endsAfter struct {
	context.Context //nolint:containedctx // the type wraps a context
	checks          int
}

func (c *endsAfter) Err() error {
	c.checks--
	if c.checks < 0 {
		return context.DeadlineExceeded
	}
	return nil
}

func TestCounterContinuesAfterATimeout(t *testing.T) {
	path, s := pathOf(t), newStream(1024, created)
	s.write(t, path)
	s.appendRecords(t, path, 100)
	rotate(t, s, path, 1).appendRecords(t, path, 100)
	k := cursor(t, open(t, path, Options{Chunk: 2 << 10}), "orders", Start{}, false).Counter()
	for timeouts := range 20 {
		got, err := k.Unread(&endsAfter{t.Context(), 4})
		if errors.Is(err, context.DeadlineExceeded) {
			continue
		}
		if got != 200 || err != nil || timeouts == 0 {
			t.Errorf("got %d, %v after %d timeouts; want 200 after several", got, err, timeouts)
		}
		return
	}
	t.Error("the count never finished")
}

func TestCounterLeavesOutWhatTheCursorWillSkip(t *testing.T) {
	t.Run("deleted files", func(t *testing.T) {
		path, s := pathOf(t), newStream(1024, created)
		s.write(t, path)
		k := cursor(t, open(t, path, Options{}), "orders", Start{}, false).Counter()
		for number := range uint64(3) {
			s.appendRecords(t, path, 10)
			s = rotate(t, s, path, number+1)
		}
		checkUnread(t, k, 30)
		for number := range uint64(2) {
			if err := osfile.Remove(segment.RotatedPath(path, number+1)); err != nil {
				t.Fatal(err)
			}
		}
		checkUnread(t, k, 20) // the cursor still has the first file open
	})
	t.Run("corrupt and incomplete records", func(t *testing.T) {
		path, s := pathOf(t), newStream(1<<20, created)
		s.fill("orders", 100, 100)
		s.b[s.starts[39]+60] ^= 4
		s.b = s.b[:len(s.b)-10]
		s.write(t, path)
		checkUnread(t, cursor(t, open(t, path, Options{}), "orders", Start{}, false).Counter(), 98)
	})
	t.Run("records before the start time", func(t *testing.T) {
		path, s := pathOf(t), newStream(1024, created)
		s.write(t, path)
		k := cursor(t, open(t, path, Options{}), "orders", Start{Kind: Time, Time: created + 7}, false).Counter()
		s.appendRecords(t, path, 10)
		checkUnread(t, k, 3)
	})
	t.Run("records after the end of a replay", func(t *testing.T) {
		path, s := pathOf(t), newStream(1024, created)
		s.write(t, path)
		c := cursor(t, open(t, path, Options{}), "orders", Start{}, true)
		readReplay(t, c)
		s.appendRecords(t, path, 10)
		checkUnread(t, c.Counter(), 0)
		c.Resume()
		checkUnread(t, c.Counter(), 10)
	})
}

func TestCounterFailsOnceWhenTheFileIsTruncated(t *testing.T) {
	path, s := pathOf(t), newStream(1<<20, created)
	s.fill("orders", 10, 100)
	s.write(t, path)
	k := cursor(t, open(t, path, Options{}), "orders", Start{}, false).Counter()
	checkUnread(t, k, 10)
	if err := os.Truncate(path, s.starts[4]); err != nil {
		t.Fatal(err)
	}
	if got, err := k.Unread(t.Context()); err == nil {
		t.Errorf("got %d unread records, want an error", got)
	}
	checkUnread(t, k, 4)
}

func TestCounterReadsNothingWhileItsCursorWaits(t *testing.T) {
	path, s := pathOf(t), newStream(1024, created)
	s.fill("others", 100, 100)
	s.write(t, path)
	r := open(t, path, Options{})
	c := cursor(t, r, "orders", Start{}, false)
	go c.Next(t.Context(), 1, 0) // blocks until the test ends
	awaitWaiter(t, r)
	before := r.bytesRead.Load()
	checkUnread(t, c.Counter(), 0)
	if got := r.bytesRead.Load() - before; got > 0 {
		t.Errorf("read %d bytes, want none", got)
	}
}

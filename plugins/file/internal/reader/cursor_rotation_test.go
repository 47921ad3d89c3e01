// SPDX-License-Identifier: Apache-2.0

package reader

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/base/osfile"
	"github.com/longshore-go/longshore/plugins/file/internal/format"
	"github.com/longshore-go/longshore/plugins/file/internal/segment"
)

// rotate rotates the active file, and creates a new one whose sequence numbers continue from the old file.
func rotate(t testing.TB, s *stream, path string, number uint64) *stream {
	t.Helper()
	n := newStream(s.header.Interval, s.header.Created+1000)
	n.seqs = s.seqs
	tmp := path + ".next"
	n.write(t, tmp)
	if err := os.Rename(path, segment.RotatedPath(path, number)); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(tmp, path); err != nil {
		t.Fatal(err)
	}
	return n
}

// appendRecords appends records to a stream and its file.
func (s *stream) appendRecords(t testing.TB, path string, n int) {
	t.Helper()
	from := len(s.b)
	s.fill("orders", n, 100)
	appendTo(t, path, s.b[from:])
}

func TestRotation(t *testing.T) {
	for _, way := range watchModes {
		t.Run(way.name, func(t *testing.T) {
			s := newStream(1024, created)
			path := pathOf(t)
			s.write(t, path)
			r := open(t, path, way.o)
			live := cursor(t, r, "orders", Start{Kind: End}, false)
			slow := cursor(t, r, "orders", Start{}, false)
			for number := range uint64(3) {
				s.appendRecords(t, path, 10)
				if number > 0 {
					// Read the records that were appended before the last rotation.
					waiting := readN(t, live, 10)
					checkNoProblems(t, waiting)
					check(t, waiting, 100, numbers(number*10-9, number*10))
				}
				s = rotate(t, s, path, number+1)
			}
			s.appendRecords(t, path, 5)
			g := readN(t, live, 15)
			checkNoProblems(t, g)
			check(t, g, 100, numbers(21, 35))
			for _, c := range []*Cursor{slow, cursor(t, open(t, path, Options{}), "orders", Start{}, false)} {
				g = readN(t, c, 35)
				checkNoProblems(t, g)
				check(t, g, 100, numbers(1, 35))
			}
			g = readReplay(t, cursor(t, r, "orders", Start{}, true))
			checkNoProblems(t, g)
			check(t, g, 100, numbers(1, 35))
			if at := live.Place(); at.Created != s.header.Created || at.Offset != int64(len(s.b)) {
				t.Errorf("the cursor is at %v", at)
			}
		})
	}
}

// If rotated files are deleted before a cursor reads them, the cursor reports the loss once and moves on.
func TestCursorReportsDeletedRotatedFiles(t *testing.T) {
	s := newStream(1024, created)
	path := pathOf(t)
	s.write(t, path)
	r := open(t, path, Options{})
	live := cursor(t, r, "orders", Start{}, false)
	s.appendRecords(t, path, 10)
	readN(t, live, 5)
	for number := range uint64(4) {
		s = rotate(t, s, path, number+1)
		s.appendRecords(t, path, 10)
	}
	for number := range uint64(3) {
		if err := osfile.Remove(segment.RotatedPath(path, number+1)); err != nil {
			t.Fatal(err)
		}
	}
	g := readN(t, live, 20)
	check(t, g, 100, numbers(31, 50))
	if len(g.problems) != 1 || g.problems[0].Kind != Gone || g.problems[0].Path != segment.RotatedPath(path, 2) {
		t.Errorf("problems %v, want that 2 and 3 are gone", g.problems)
	}
}

// If the file is rewritten in place, the cursor reports it and reads the new content from the start.
func TestFileRewrittenInPlace(t *testing.T) {
	t.Parallel()
	for _, way := range watchModes {
		for _, c := range []struct {
			name     string
			old, now int
			at       int64 // creation time of the new file
		}{
			{"shorter", 10, 5, created + 5},
			{"longer", 10, 30, created + 5},
			{"longer, the same header", 10, 30, created},
		} {
			t.Run(way.name+", "+c.name, func(t *testing.T) {
				s := newStream(1024, created)
				s.fill("orders", c.old, 100)
				path := pathOf(t)
				s.write(t, path)
				r := open(t, path, way.o)
				live := cursor(t, r, "orders", Start{}, false)
				readN(t, live, c.old)
				n := newStream(1024, c.at)
				if c.at == created {
					n.now += 17
				}
				n.fill("orders", c.now, 100)
				n.write(t, path) // overwrites the same inode
				g := readN(t, live, c.now)
				check(t, g, 100, numbers(1, uint64(c.now)))
				if len(g.problems) != 1 || g.problems[0].Kind != Replaced && g.problems[0].Kind != Shrunk {
					t.Errorf("problems %v, want one: shrunk or replaced", g.problems)
				}
			})
		}
	}
}

// The cursor reports a file that is truncated to zero bytes, then waits and reads its new content.
func TestTruncatedThenWritten(t *testing.T) {
	t.Parallel()
	for _, way := range watchModes {
		t.Run(way.name, func(t *testing.T) {
			s := newStream(1024, created)
			s.fill("orders", 10, 100)
			path := pathOf(t)
			s.write(t, path)
			live := cursor(t, open(t, path, way.o), "orders", Start{}, false)
			readN(t, live, 10)
			if err := os.Truncate(path, 0); err != nil {
				t.Fatal(err)
			}
			g := readUntil(t, live, func(g *got) bool { return len(g.problems) > 0 })
			if len(g.records) > 0 || g.problems[0].Kind != Shrunk {
				t.Fatalf("got %d records, %v", len(g.records), g.problems)
			}
			n := newStream(1024, created)
			n.fill("orders", 5, 100)
			appendTo(t, path, n.b[:60])
			expectNothing(t, live)
			appendTo(t, path, n.b[60:])
			g = readN(t, live, 5)
			checkNoProblems(t, g)
			check(t, g, 100, numbers(1, 5))
		})
	}
}

// Between two reads, the file is truncated and grows again with records of the same size.
func TestRewrittenTailIsNoticedWithTheLongestKey(t *testing.T) {
	t.Parallel()
	key, path := strings.Repeat("k", format.MaxKey), pathOf(t)
	old, rewritten := newStream(1<<16, created), newStream(1<<16, created)
	old.fill(key, 5, 300)
	old.write(t, path)
	live := cursor(t, open(t, path, Options{}), key, Start{}, false)
	readN(t, live, 5)
	rewritten.fill(key, 2, 300)
	rewritten.now++
	rewritten.fill(key, 4, 300)
	rewritten.write(t, path)
	if g := readN(t, live, 1); len(g.problems) == 0 || g.records[0].Sequence != 1 {
		t.Errorf("got records %v and problems %v, want a report and the file from its start", g.sequences(), g.problems)
	}
}

// If the file is renamed and a new one created, the cursor finishes the old file, then reads the new one.
func TestFileReplaced(t *testing.T) {
	for _, way := range watchModes {
		t.Run(way.name, func(t *testing.T) {
			s := newStream(1024, created)
			s.fill("orders", 10, 100)
			path := pathOf(t)
			s.write(t, path)
			live := cursor(t, open(t, path, way.o), "orders", Start{}, false)
			readN(t, live, 10)
			old := path + ".old"
			if err := os.Rename(path, old); err != nil {
				t.Fatal(err)
			}
			s.appendRecords(t, old, 2) // the writer still appends to the renamed file
			n := newStream(1024, created+9)
			n.fill("orders", 5, 100)
			n.write(t, path)
			g := readN(t, live, 7)
			check(t, g, 100, append(numbers(11, 12), numbers(1, 5)...))
			if len(g.problems) != 1 || g.problems[0].Kind != Replaced {
				t.Errorf("problems %v, want one: replaced", g.problems)
			}
		})
	}
}

// The cursor reports a deleted file, and resumes when a new file appears later.
func TestFileRemoved(t *testing.T) {
	t.Parallel()
	for _, way := range watchModes {
		t.Run(way.name, func(t *testing.T) {
			t.Parallel()
			s := newStream(1024, created)
			s.fill("orders", 10, 100)
			path := pathOf(t)
			s.write(t, path)
			live := cursor(t, open(t, path, way.o), "orders", Start{}, false)
			readN(t, live, 10)
			if err := osfile.Remove(path); err != nil {
				t.Fatal(err)
			}
			g := readUntil(t, live, func(g *got) bool { return len(g.problems) > 0 })
			if g.problems[0].Kind != Gone {
				t.Errorf("problem %v, want gone", g.problems[0])
			}
			expectNothing(t, live)
			n := newStream(1024, created+9)
			n.fill("orders", 5, 100)
			n.write(t, path)
			g = readN(t, live, 5)
			check(t, g, 100, numbers(1, 5))
			if len(g.problems) != 1 || g.problems[0].Kind != Replaced {
				t.Errorf("problems %v, want one: replaced", g.problems)
			}
		})
	}
}

// A replay reads across a rotation that the watcher has not noticed yet.
func TestReplayAfterRotation(t *testing.T) {
	t.Parallel()
	s := newStream(1024, created)
	path := pathOf(t)
	s.write(t, path)
	r := open(t, path, Options{NoNotify: true, Poll: time.Hour})
	live := cursor(t, r, "orders", Start{}, false)
	replay := cursor(t, r, "orders", Start{}, true)
	s.appendRecords(t, path, 10)
	readN(t, live, 10)
	expectNothing(t, live)
	s = rotate(t, s, path, 1)
	s.appendRecords(t, path, 10)
	check(t, readReplay(t, replay), 100, numbers(1, 20))
	check(t, readReplay(t, cursor(t, r, "orders", Start{}, true)), 100, numbers(1, 20))
}

// If complete records are cut off the end of the file, the cursor reports it and continues at the new end.
func TestFileCutShort(t *testing.T) {
	for _, way := range watchModes {
		t.Run(way.name, func(t *testing.T) {
			s := newStream(1024, created)
			s.fill("orders", 30, 100)
			path := pathOf(t)
			s.write(t, path)
			o := way.o
			o.Chunk = 1 << 10
			live := cursor(t, open(t, path, o), "orders", Start{}, false)
			readN(t, live, 30)
			if err := os.Truncate(path, s.starts[20]); err != nil {
				t.Fatal(err)
			}
			g := readUntil(t, live, func(g *got) bool { return len(g.problems) > 0 })
			if len(g.records) > 0 || g.problems[0].Kind != Shrunk {
				t.Fatalf("got %d records, %v", len(g.records), g.problems)
			}
			s.b = s.b[:s.starts[20]]
			s.appendRecords(t, path, 3)
			g = readN(t, live, 3)
			checkNoProblems(t, g)
			check(t, g, 100, numbers(31, 33))
		})
	}
}

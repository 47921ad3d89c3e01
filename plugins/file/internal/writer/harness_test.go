// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/plugins/file/internal/format"
	"github.com/longshore-go/longshore/plugins/internal/envelope"
)

func TestMain(m *testing.M) {
	if task := os.Getenv(childTask); task != "" {
		writeUntilKilled(task)
		return
	}
	leaktest.Main(m)
}

// startTime is the initial time of the test clocks.
const startTime = 1_700_000_000_000

// clock advances by a millisecond on every call.
type clock struct {
	mu sync.Mutex
	ms int64
}

func (c *clock) now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ms++
	return time.UnixMilli(c.ms - 1)
}

// folder returns a temporary directory with symbolic links resolved.
func folder(t testing.TB) string { return tempdir.Real(t) }

func open(t testing.TB, path string, o Options) *Writer {
	t.Helper()
	w, err := Open(t.Context(), path, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = w.Close(context.Background()) })
	return w
}

func mustClose(t testing.TB, w *Writer) {
	t.Helper()
	if err := w.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// kill abandons a writer without closing it cleanly, as a crash would.
func kill(t testing.TB, w *Writer) {
	t.Helper()
	if w.syncer != nil {
		_ = w.syncer.stop()
	}
	w.stopErr = ErrClosed
	if err := errors.Join(w.file.Close(), w.lock.Unlock()); err != nil {
		t.Fatal(err)
	}
}

func plain(key string, payloads ...string) []Entry {
	list := make([]Entry, len(payloads))
	for i, p := range payloads {
		list[i] = Entry{Key: key, Payload: []byte(p)}
	}
	return list
}

// try appends a batch and waits for its outcomes.
func try(w *Writer, batch []Entry) ([]uint64, []error) {
	sequences, errs := make([]uint64, len(batch)), make([]error, len(batch))
	var wg sync.WaitGroup
	wg.Add(len(batch))
	w.Append(batch, func(i int, sequence uint64, err error) {
		sequences[i], errs[i] = sequence, err
		wg.Done()
	})
	wg.Wait()
	return sequences, errs
}

func put(t testing.TB, w *Writer, batch ...Entry) []uint64 {
	t.Helper()
	sequences, errs := try(w, batch)
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	return sequences
}

func expectRefused(t testing.TB, w *Writer, batch ...Entry) error {
	t.Helper()
	_, errs := try(w, batch)
	for i, err := range errs {
		if err == nil {
			t.Fatalf("entry %d was accepted", i)
		}
	}
	return errs[0]
}

// parsed is a record that was read back from a file.
type parsed struct {
	Key      string
	Sequence uint64
	Payload  string
}

// parse decodes a whole file. It accepts a final end mark, but not a torn record.
func parse(t testing.TB, path string) []parsed {
	t.Helper()
	list, err := parseBytes(filetest.Read(t, path))
	if err != nil {
		t.Fatalf("%s: %v", path, err)
	}
	return list
}

func parseBytes(b []byte) ([]parsed, error) {
	h, err := format.ParseHeader(b)
	if err != nil {
		return nil, err
	}
	var list []parsed
	p := format.Parser{Interval: h.Interval}
	for off := int64(format.HeaderSize); off < int64(len(b)); {
		if off%int64(h.Interval) == 0 {
			beacon, n, err := format.ParseBeacon(b[off:])
			if err == nil && beacon.Remaining == 0 && off+int64(n) == int64(len(b)) {
				return list, nil
			}
		}
		var r format.Record
		n, err := p.Next(b[off:], off, &r)
		if err != nil {
			return list, fmt.Errorf("at offset %d of %d: %w", off, len(b), err)
		}
		off += int64(n)
		list = append(list, parsed{Key: string(r.Key), Sequence: r.Sequence, Payload: string(r.Payload)})
		p.Spill = nil
	}
	return list, nil
}

// messages filters out the priming records and end marks.
func messages(list []parsed) []parsed {
	var out []parsed
	for _, r := range list {
		if r.Key != format.PrimeKey && r.Key != format.EndKey {
			out = append(out, r)
		}
	}
	return out
}

// entryOf decodes a record's payload, as a reader does.
func entryOf(t testing.TB, key string, payload []byte) Entry {
	t.Helper()
	headers, body, err := envelope.Decode(payload)
	if err != nil {
		t.Fatal(err)
	}
	return Entry{Key: key, Headers: headers, Payload: body}
}

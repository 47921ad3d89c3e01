// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/base/osfile"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/file/internal/reader"
	"github.com/longshore-go/longshore/plugins/file/internal/segment"
)

// follow reads a path from its beginning with a live cursor, and sends every record to the returned channel.
func follow(t *testing.T, path string) <-chan parsed {
	t.Helper()
	r, err := reader.New(path, reader.Options{})
	if err != nil {
		t.Fatal(err)
	}
	c, err := r.Cursor(reader.Pattern("*"), reader.Start{}, false)
	if err != nil {
		t.Fatal(err)
	}
	records := make(chan parsed, 1024)
	go func() {
		defer close(records)
		for {
			b, err := c.Next(context.Background(), 100, 0)
			if err != nil {
				if !errors.Is(err, reader.ErrClosed) {
					t.Error(err)
				}
				return
			}
			for _, p := range b.Problems {
				if p.Kind != reader.TornTail {
					t.Errorf("the reader reported: %v", p)
				}
			}
			for _, r := range b.Records {
				records <- parsed{r.Key, r.Sequence, string(r.Payload)}
			}
		}
	}()
	t.Cleanup(func() {
		c.Close()
		for range records {
			// Drain the channel until the goroutine exits.
		}
		if err := r.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return records
}

// A live reader receives every record exactly once while writers are killed, truncate torn tails, rotate
// and write end marks.
func TestALiveReaderFollowsWhateverWritersDo(t *testing.T) {
	const rounds = 4
	for name, job := range map[string]task{"one file": {}, "rotating": {RotateBytes: 300 << 10}} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(folder(t), "orders.ss")
			mustClose(t, open(t, path, Options{Interval: 16 << 10}))
			records := follow(t, path)
			job.Path, job.Interval = path, 16<<10
			last := map[string]uint64{}
			for round := range rounds {
				runAndKill(t, job)
				o := job.options()
				o.EndMark = round%2 == 0
				w := open(t, path, o)
				put(t, w, plain("d", fmt.Sprint("round ", round))...)
				mustClose(t, w)
				for last["d"] <= uint64(round) {
					r := waittest.Receive(t, records)
					last[r.Key]++
					if r.Sequence != last[r.Key] || r.Key != "d" && r.Payload != string(body(r.Key, r.Sequence)) {
						t.Fatalf("round %d: %s %d follows %d, %d bytes", round, r.Key, r.Sequence, last[r.Key]-1, len(r.Payload))
					}
				}
			}
			want := map[string]uint64{}
			for _, r := range messages(parseAllSegments(t, path)) {
				want[r.Key]++
			}
			if fmt.Sprint(last) != fmt.Sprint(want) {
				t.Errorf("got %v, want %v", last, want)
			}
		})
	}
}

// Each file is renamed, and later removed, while a reader in another process has it open.
func TestRotationWhileAnotherProcessReads(t *testing.T) {
	const readerPath, records = "WRITER_TEST_FOLLOW", 5
	if path := os.Getenv(readerPath); path != "" {
		first, err := segment.Open(segment.Segment{Path: path})
		if err != nil {
			t.Fatal(err)
		}
		defer first.Close()
		received := follow(t, path)
		fmt.Fprintln(os.Stdout, 0)
		for range records {
			fmt.Fprintln(os.Stdout, waittest.Receive(t, received).Sequence)
		}
		return
	}
	path := filepath.Join(folder(t), "orders.ss")
	w := open(t, path, Options{RotateBytes: 500, Keep: 1})
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env, child.Stderr = append(os.Environ(), readerPath+"="+path), os.Stderr
	out, err := child.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(out)
	for sequence := range records + 1 {
		if sequence > 0 {
			put(t, w, plain("a", strings.Repeat("x", 300))...)
		}
		if !lines.Scan() || lines.Text() != strconv.Itoa(sequence) {
			t.Fatalf("the reader printed %q, want %d", lines.Text(), sequence)
		}
	}
	if err := child.Wait(); err != nil {
		t.Error(err)
	}
	if list, err := segment.List(path); err != nil || len(list) != 2 || list[1].Number != records {
		t.Errorf("got %v, %v; want files %d and %d", list, err, records-1, records)
	}
}

func TestRotationKeepsAFilePrivate(t *testing.T) {
	path := filepath.Join(filetest.PublicDir(t), "orders.ss")
	w := open(t, path, Options{RotateBytes: 500})
	if err := osfile.MakePrivate(path); err != nil {
		t.Fatal(err)
	}
	put(t, w, plain("a", strings.Repeat("x", 300), strings.Repeat("y", 300))...)
	if len(messages(parse(t, path))) != 1 || !filetest.IsPrivate(t, path) {
		t.Error("the file was not replaced by a private one")
	}
}

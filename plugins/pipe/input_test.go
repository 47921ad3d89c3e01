// SPDX-License-Identifier: Apache-2.0

package pipe_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/envelope"
	"github.com/longshore-go/longshore/plugins/pipe/settings"
)

// testdata/stdio.txt holds lines that RustStream printed.
func TestReadsTheSample(t *testing.T) {
	sample := filetest.Text(t, "testdata/stdio.txt")
	b := open(t, settings.Settings{})
	s := b.subscribe("orders")
	b.feed(sample)
	ds, rs := b.receiveToEOF(s)
	want := []string{
		"orders hello 0 stream-sequence=0",
		"orders hello 1 stream-sequence=1",
		"orders with header x-tenant=acme stream-sequence=0",
		"orders  padded stream-sequence=0",
		"orders two\nlines stream-sequence=0",
		"orders rs1:x stream-sequence=0",
	}
	if diff := cmp.Diff(want, servicetest.Texts(ds)); diff != "" {
		t.Error(diff)
	}
	if len(rs) != 0 {
		t.Errorf("reports %v", rs)
	}
	if want := sampleTime.Truncate(time.Second); !ds[0].PublishedAt.Equal(want) || string(ds[3].Position) != "4" {
		t.Errorf("published at %v, position %q", ds[0].PublishedAt, ds[3].Position)
	}
}

// Every form of line that RustStream accepts must parse here too.
func TestLineForms(t *testing.T) {
	for _, tt := range []struct {
		name, in, want string
	}{
		{"a key", "[orders] x", "orders x stream-sequence=0"},
		{"key and sequence", "[orders | 7] x", "orders x stream-sequence=7"},
		{"time, key, sequence, shard", "[2026-11-30T02:26:30.123 | orders | 8 | 2] x", "orders x stream-sequence=8"},
		{"no blanks", "[orders|7]x", "orders x stream-sequence=7"},
		{"a plus and zeros", "[orders | +007] x", "orders x stream-sequence=7"},
		{"blanks before and after", "[ orders ]  \t x \t", "orders x \t stream-sequence=0"},
		{"an empty payload", "[orders]", "orders  stream-sequence=0"},
		{"bars and brackets in the payload", "[orders] a | b ] [c]", "orders a | b ] [c] stream-sequence=0"},
		{"CRLF", "[orders] x\r", "orders x stream-sequence=0"},
		{"NUL and bytes that are no UTF-8", "[orders] \x00\xff", "orders \x00\xff stream-sequence=0"},
		{"no brackets", "hello", "broadcast hello stream-sequence=0"},
		{"an empty line", "", "broadcast  stream-sequence=0"},
		{"a blank line", " \t", "broadcast  \t stream-sequence=0"},
		{"a time alone", "[2026-11-30T02:26:30] x", "broadcast x stream-sequence=0"},
		{"an open bracket", "[x", "broadcast [x stream-sequence=0"},
		{"empty brackets", "[] x", "broadcast [] x stream-sequence=0"},
		{"brackets further on", " [orders] x", "broadcast  [orders] x stream-sequence=0"},
		{"JSON object", `{"a": [1]}`, `broadcast {"a": [1]} stream-sequence=0`},
		{"a BOM before brackets, first line", "\xef\xbb\xbf[orders] x", "orders x stream-sequence=0"},
		{"a BOM before a payload", "\xef\xbb\xbfx", "broadcast x stream-sequence=0"},
		{"an envelope without brackets", "rs1:AAAAD3gtdGVuYW50OiBhY21lCnsiaWQiOjd9", `broadcast {"id":7} x-tenant=acme stream-sequence=0`},
		{"a malformed envelope", "[orders] rs1:?", "orders rs1:? stream-sequence=0"},
		{"a sequence in the envelope is overwritten", "[orders | 5] rs1:AAAAL3N0cmVhbS1zZXF1ZW5jZTogMQp4LXJ1c3RzdHJlYW0tcmV0cnktY291bnQ6IDEKeyJpZCI6N30=",
			`orders {"id":7} stream-sequence=5 x-ruststream-retry-count=1`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			b := open(t, settings.Settings{})
			s := b.subscribe("orders")
			b.feed(tt.in + "\n")
			ds, rs := b.receiveToEOF(s)
			if diff := cmp.Diff([]string{tt.want}, servicetest.Texts(ds)); diff != "" {
				t.Error(diff)
			}
			if len(rs) != 0 {
				t.Errorf("reports %+v", rs)
			}
		})
	}
}

// A line that no subscription would get is undecodable and keeps its text, and reading continues.
func TestBadLinesAreUndecodable(t *testing.T) {
	bad := []string{
		`["a"]`, `[1,2]`, `[Jan 1, 2022] x`, `[ ] x`, `[orders | x] y`, `[orders | 1 | 2 | 3] y`, `[orders | ] y`,
		`[orders | 18446744073709551616] y`, `[orders | -1] y`, "[\xff] y", `[a b] y`, `[` + strings.Repeat("k", 250) + `] y`,
		`[2026-13-30T02:26:30 | orders] y`, `[orders | 2026-11-30T02:26:30] y`, `[2026-11-30T02:26:30. | orders] y`,
		`[INFO] started`, `[ OK ] mounted`, `[1]`,
		"[orders] " + string(envelope.Append(nil, slices.Repeat(core.Headers{{Name: "a"}}, envelope.MaxHeaders+1), nil)),
	}
	b := open(t, settings.Settings{})
	s := b.subscribe("orders")
	b.feedAll("[orders] first\n" + strings.Join(bad, "\n") + "\n[orders | 1] last\n")
	ds, _ := b.receiveToEOF(s)
	if len(ds) != len(bad)+2 {
		t.Fatalf("got %d deliveries, want %d", len(ds), len(bad)+2)
	}
	if last := ds[len(ds)-1]; last.Undecodable != nil || string(last.Message.Payload) != "last" {
		t.Errorf("the last line is %q, with the fault %v", last.Message.Payload, last.Undecodable)
	}
	for i, text := range bad {
		d := ds[i+1]
		reason := d.Undecodable.Error()
		if string(d.Message.Payload) != text || !strings.HasPrefix(reason, fmt.Sprintf("line %d: ", i+2)) || !strings.Contains(reason, "plain_input") {
			t.Errorf("%.80q: got the payload %.80q and the fault %q", text, d.Message.Payload, reason)
		}
	}
}

func TestSequences(t *testing.T) {
	b := open(t, settings.Settings{})
	s := b.subscribe("a")
	b.feed("[a] 0\n[a] 1\n[other] x\nall\n[a | 7] 7\n[a] 7 again\n[a] 8\n[a | 3 | 1] shard\nall\n")
	ds, _ := b.receiveToEOF(s)
	want := []string{
		"a 0 stream-sequence=0", "a 1 stream-sequence=1", "a [other] x", "broadcast all stream-sequence=0",
		"a 7 stream-sequence=7", "a 7 again stream-sequence=7", "a 8 stream-sequence=8",
		"a shard stream-sequence=3", "broadcast all stream-sequence=1",
	}
	if diff := cmp.Diff(want, servicetest.Texts(ds)); diff != "" {
		t.Error(diff)
	}
}

// A line without a key reaches every subscription. A line with a key reaches only that key's subscriptions.
// An undecodable line reaches only the one that was registered first.
func TestSubscriptionsShareTheReader(t *testing.T) {
	b := open(t, settings.Settings{})
	keys := []string{"a", "b", "a"}
	got := make([][]string, len(keys))
	done := make(chan int)
	for i, key := range slices.Backward(keys) {
		s, err := b.conn.Subscribe(b.ctx, pluginapi.Registration{ID: uint32(i), Name: key})
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			ds, _, _, _ := b.all(s)
			got[i] = servicetest.Texts(ds)
			done <- i
		}()
	}
	b.feed("[a] 1\nfor all\n[b] 2\n[c] 3\n[a] 4\n")
	for range keys {
		<-done
	}
	a := []string{"a 1 stream-sequence=0", "broadcast for all stream-sequence=0", "a 4 stream-sequence=1"}
	first := slices.Insert(slices.Clone(a), 2, "a [c] 3")
	want := [][]string{first, {"broadcast for all stream-sequence=0", "b 2 stream-sequence=0"}, a}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestPlainInput(t *testing.T) {
	b := open(t, settings.Settings{PlainInput: true})
	s := b.subscribe("words")
	b.feed("[\"a\"]\n[words] x\n\n rs1:AAAAD3gtdGVuYW50OiBhY21lCnsiaWQiOjd9\r\n\xff")
	ds, rs := b.receiveToEOF(s)
	want := []string{"words [\"a\"]", "words [words] x", "words ", "words  rs1:AAAAD3gtdGVuYW50OiBhY21lCnsiaWQiOjd9", "words \xff"}
	if diff := cmp.Diff(want, servicetest.Texts(ds)); diff != "" {
		t.Error(diff)
	}
	if len(rs) != 0 {
		t.Errorf("reports %v", rs)
	}
}

// Lines longer than the read buffer arrive whole.
func TestLongLines(t *testing.T) {
	b := open(t, settings.Settings{})
	s := b.subscribe("k")
	payload := func(i int) string {
		return map[int]string{5: strings.Repeat("m", 70<<10), 8: strings.Repeat("l", 8<<20)}[i] + fmt.Sprint("end ", i)
	}
	var in strings.Builder
	for i := 1; i <= 10; i++ {
		fmt.Fprintf(&in, "[k] %s\n", payload(i))
	}
	b.feedAll(in.String())
	ds, _ := b.receiveToEOF(s)
	if len(ds) != 10 {
		t.Fatalf("%d deliveries", len(ds))
	}
	for i, d := range ds {
		if string(d.Message.Payload) != payload(i+1) {
			t.Errorf("line %d: %d bytes differ", i+1, len(d.Message.Payload))
		}
	}
}

func TestLastLineWithoutNewline(t *testing.T) {
	for in, want := range map[string]int{"[k] 1\n[k] 2\n[k] 3": 3, "[k] 1\n": 1, "": 0, "\n": 1, "x": 1} {
		b := open(t, settings.Settings{})
		s := b.subscribe("k")
		b.feed(in)
		if ds, _ := b.receiveToEOF(s); len(ds) != want {
			t.Errorf("%q: %d deliveries, want %d", in, len(ds), want)
		}
	}
}

// The end of the input ends every subscription, including one that has no credit.
func TestEndOfInput(t *testing.T) {
	b := open(t, settings.Settings{})
	s, idle := b.subscribe("k"), b.subscribe("idle")
	b.feed("[k] x\n")
	b.receiveToEOF(s)
	if _, err := idle.Receive(b.ctx, pluginapi.Room{}); !errors.Is(err, io.EOF) {
		t.Errorf("the idle subscription: %v", err)
	}
	if _, err := s.Receive(b.ctx, servicetest.AmpleRoom); !errors.Is(err, io.EOF) {
		t.Errorf("a second Receive: %v", err)
	}
}

// The plugin reads its input only while a subscription has credit, so a fast writer blocks.
func TestReadsOnlyAsCreditAllows(t *testing.T) {
	t.Parallel()
	b := open(t, settings.Settings{})
	s := b.subscribe("k")
	big := strings.Repeat("x", 1000)
	var in strings.Builder
	for i := range 2000 {
		fmt.Fprintf(&in, "[k] %d %s\n", i, big)
	}
	written := make(chan int, 1)
	go func() {
		n, _ := b.in.WriteString(in.String()) // blocks until the write deadline below
		written <- n
	}()
	batch, err := s.Receive(b.ctx, pluginapi.Room{Messages: 10, Bytes: 1 << 20})
	if err != nil || len(batch.Deliveries) == 0 || len(batch.Deliveries) > 10 {
		t.Fatalf("%d deliveries, %v", len(batch.Deliveries), err)
	}
	if err := b.in.SetWriteDeadline(time.Now().Add(100 * time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	// The writer can get ahead only by the pipe's 64 KiB buffer and one 64 KiB read.
	if n := <-written; n > 200<<10 {
		t.Errorf("%d bytes taken for 10 deliveries", n)
	}
}

func TestBatchExceedsByteCreditByOneMessageAtMost(t *testing.T) {
	b := open(t, settings.Settings{PlainInput: true})
	s := b.subscribe("k")
	b.feed(strings.Repeat("0123456789\n", 10))
	got := 0
	for {
		batch, err := s.Receive(b.ctx, pluginapi.Room{Messages: 100, Bytes: 15})
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil || len(batch.Deliveries) > 2 {
			t.Fatalf("%d deliveries, %v", len(batch.Deliveries), err)
		}
		got += len(batch.Deliveries)
	}
	if got != 10 {
		t.Errorf("%d lines", got)
	}
}

// A subscription without credit blocks the others only when its queue is full.
func TestSlowSubscriptionBesideAFastOne(t *testing.T) {
	b := open(t, settings.Settings{})
	fast, slow := b.subscribe("fast"), b.subscribe("slow")
	var in strings.Builder
	for i := range 50 {
		fmt.Fprintf(&in, "[slow] %d\n[fast] %d\n", i, i)
	}
	b.write(in.String())
	for got := 0; got < 50; {
		batch, err := fast.Receive(b.ctx, servicetest.AmpleRoom)
		if err != nil {
			t.Fatal(err)
		}
		got += len(batch.Deliveries)
	}
	// 50 more lines overflow the slow subscription's queue of 64, so the fast one must wait.
	b.write(in.String())
	got := 0
	for ctx := b.ctx; ; {
		batch, err := fast.Receive(ctx, servicetest.AmpleRoom)
		got += len(batch.Deliveries)
		if err != nil {
			break
		}
		if got > 0 && ctx == b.ctx { // after the first batch, wait only briefly for more
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(b.ctx, 100*time.Millisecond)
			defer cancel()
		}
	}
	if got == 0 || got >= 50 {
		t.Errorf("%d lines reached the fast subscription, want 1 to 49", got)
	}
	if err := b.in.Close(); err != nil {
		t.Fatal(err)
	}
	done := make(chan int)
	go func() {
		ds, _, _, _ := b.all(fast)
		done <- len(ds)
	}()
	ds, _ := b.receiveToEOF(slow)
	if rest := <-done; len(ds) != 100 || got+rest != 50 {
		t.Errorf("slow %d, fast %d + %d", len(ds), got, rest)
	}
}

func TestCanceledReceiveLosesNothing(t *testing.T) {
	b := open(t, settings.Settings{})
	s := b.subscribe("k")
	for range 50 {
		ctx, cancel := context.WithTimeout(b.ctx, time.Millisecond)
		batch, err := s.Receive(ctx, servicetest.AmpleRoom)
		cancel()
		if len(batch.Deliveries) != 0 || !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("%d deliveries, %v", len(batch.Deliveries), err)
		}
	}
	b.feed("[k] x\n")
	if ds, _ := b.receiveToEOF(s); len(ds) != 1 {
		t.Errorf("%d deliveries", len(ds))
	}
}

// Lines that were read but never delivered are logged as lost when the endpoint closes.
func TestReadAheadIsCountedAtClose(t *testing.T) {
	b := open(t, settings.Settings{})
	s, other := b.subscribe("k"), b.subscribe("other")
	b.feed("[other] 1\n[other] 2\n[k] x\n")
	b.receiveToEOF(s)
	if err := other.Close(b.ctx); err != nil {
		t.Fatal(err)
	}
	b.end()
	if log := b.log.String(); !strings.Contains(log, "level=WARN") || !strings.Contains(log, "lost=2") {
		t.Errorf("log: %s", log)
	}
}

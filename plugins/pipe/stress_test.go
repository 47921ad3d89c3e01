// SPDX-License-Identifier: Apache-2.0

package pipe_test

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"strconv"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/pipe/settings"
)

var filler = strings.Repeat("x", 1000)

// numberedLine appends a line of about 1 KB that starts with its number.
func numberedLine(b []byte, i int) []byte {
	return append(strconv.AppendInt(b, int64(i), 10), filler...)
}

// The input is larger than the memory limit. Every line arrives, in order.
func TestLongInputPassesInBoundedMemory(t *testing.T) {
	const lines, limit = 150_000, 100 // limit is the memory limit, in MiB
	inR, inW := pipes(t)
	outR, outW := pipes(t)
	s := newStage(t, plainFilter)
	s.Stdin, s.Stdout = inR, outW
	s.begin(inR, outW)
	plugin := s.plugin()
	went := make(chan struct{})
	go func() {
		defer close(went)
		w := bufio.NewWriterSize(inW, 64<<10)
		var line []byte
		for i := range lines {
			line = append(numberedLine(line[:0], i), '\n')
			_, _ = w.Write(line)
		}
		_ = w.Flush()
	}()
	scan := bufio.NewScanner(outR)
	got := 0
	var want []byte
	for got < lines && scan.Scan() {
		want = numberedLine(want[:0], got)
		if !bytes.Equal(scan.Bytes(), want) {
			t.Fatalf("line %d is %q", got, scan.Text())
		}
		got++
	}
	<-went
	host, inPlugin := peak(t, s.Process.Pid), peak(t, plugin)
	if host > limit || inPlugin > limit {
		t.Errorf("%d MiB in the host, %d MiB in the plugin", host, inPlugin)
	}
	if err := inW.Close(); err != nil {
		t.Error(err)
	}
	if scan.Scan() {
		t.Errorf("one more line: %q", scan.Text())
	}
	s.expectExit(0)
	_ = outR.Close()
	if got != lines {
		t.Errorf("%d lines", got)
	}
}

// An envelope with the largest allowed payload is delivered. A payload that is one byte larger is
// undecodable, and so is an overlong line. Reading continues after both.
func TestLargestMessages(t *testing.T) {
	if testing.Short() {
		t.Skip("needs messages of the largest size; make test runs it")
	}
	const limit = 64 << 20
	sequence := len("stream-sequence") + 1
	enveloped := func(n int) []byte { // returns an envelope whose payload is n times "x"; "eHh4" is base64 for "xxx"
		line := append([]byte("[k] rs1:AAAAAHh4"), bytes.Repeat([]byte("eHh4"), (n-2)/3)...)
		return base64.StdEncoding.AppendEncode(line, bytes.Repeat([]byte{'x'}, (n-2)%3))
	}
	b := open(t, settings.Settings{})
	s := b.subscribe("k")
	go func() {
		for _, line := range [][]byte{
			enveloped(limit - sequence), enveloped(limit - sequence + 1), append([]byte("[k] "), bytes.Repeat([]byte{'y'}, 100<<20)...), []byte("[k] z"),
		} {
			_, _ = b.in.Write(line)
			_, _ = b.in.WriteString("\n")
		}
		_ = b.in.Close()
	}()
	ds, _ := b.receiveToEOF(s)
	if len(ds) != 4 {
		t.Fatalf("got %d deliveries, want 4", len(ds))
	}
	for i, size := range []int{limit - sequence, 0, 0, 1} {
		f := ds[i].Undecodable
		tooLarge := f != nil && f.Code == core.FaultTooLarge
		if len(ds[i].Message.Payload) != size || tooLarge != (size == 0) {
			t.Errorf("line %d: got %d bytes and the fault %v, want %d bytes", i+1, len(ds[i].Message.Payload), f, size)
		}
	}
}

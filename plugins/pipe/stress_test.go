// SPDX-License-Identifier: Apache-2.0

package pipe_test

import (
	"bytes"
	"encoding/base64"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/pipe/settings"
)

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

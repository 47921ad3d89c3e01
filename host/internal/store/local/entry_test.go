// SPDX-License-Identifier: Apache-2.0

package local

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// storedState is the format that existing journals contain, so it must always decode.
const storedState = "\x07\x09\x01i\x01p\x01c\x01s\x04span\x04!bad"

var withPublishes = cmp.AllowUnexported(stored.Publishes{})

func TestStateKeepsItsStoredFormat(t *testing.T) {
	d := frame.Delivery{
		Attempt: 3, PublishedAt: 7, Identity: []byte("i"), Position: []byte("p"), Carry: []byte("c"), Scope: "s",
		Undecodable: &core.Fault{Code: core.FaultInvalid, Message: "bad"},
	}
	past := &stream.Past{Attempts: 2, FirstFailure: time.Unix(0, 9), Span: "span"}
	if got := string(NewEntry(&d, past, "", 0).State); got != storedState {
		t.Errorf("state = %q, want %q", got, storedState)
	}
	got := restore(&localretry.Entry{Attempts: 2, State: []byte(storedState + "\x00\x00\x05later")})
	if diff := cmp.Diff([]any{d, past}, []any{got.Delivery, got.Past}, withPublishes); diff != "" {
		t.Error(diff)
	}
}

func FuzzState(f *testing.F) {
	f.Add([]byte(storedState))
	f.Add([]byte("\xff"))
	f.Fuzz(func(t *testing.T, state []byte) {
		first := restore(&localretry.Entry{State: state})
		e := NewEntry(&first.Delivery, first.Past, "", 0)
		again := restore(&e)
		if diff := cmp.Diff([]any{first.Delivery, first.Past}, []any{again.Delivery, again.Past}, withPublishes); diff != "" {
			t.Error(diff)
		}
	})
}

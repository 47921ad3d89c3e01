// SPDX-License-Identifier: Apache-2.0

package childproc

import (
	"errors"
	"os"
	"testing"
	"time"
)

func TestBufferedOutputIsReadAfterTheDeadline(t *testing.T) {
	r, w, err := OutputPipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	b := make([]byte, 16)
	r.SetReadDeadline(time.Now().Add(time.Millisecond))
	if _, err := r.Read(b); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("read of an empty pipe: got %v, want a timeout", err)
	}
	w.WriteString("late")
	for _, want := range []string{"late", ""} {
		if got := string(b[:ReadBuffered(r, b)]); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAWriteToAFullInputPipeEndsAtItsDeadline(t *testing.T) {
	r, w, err := InputPipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	w.SetWriteDeadline(time.Now().Add(time.Millisecond))
	if _, err := w.Write(make([]byte, 4<<20)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("got %v, want a timeout", err)
	}
}

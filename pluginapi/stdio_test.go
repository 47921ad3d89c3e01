// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

func TestStdioReads(t *testing.T) {
	onPipes(t, func(t *testing.T, s *Stdio, send func(string) error) {
		buf := make([]byte, 100)
		if err := send("hello"); err != nil {
			t.Fatal(err)
		}
		if n, err := s.In.Read(t.Context(), buf); err != nil || string(buf[:n]) != "hello" {
			t.Errorf("got %q, %v", buf[:n], err)
		}
		if n, err := s.In.Read(t.Context(), nil); n != 0 || err != nil {
			t.Errorf("read into an empty buffer: got %d, %v", n, err)
		}
		time.AfterFunc(20*time.Millisecond, func() { _ = send("later") })
		if n, err := s.In.Read(t.Context(), buf); err != nil || string(buf[:n]) != "later" {
			t.Errorf("got %q, %v", buf[:n], err)
		}
	})
}

func TestCancelledStdioReadLosesNoInput(t *testing.T) {
	onPipes(t, func(t *testing.T, s *Stdio, send func(string) error) {
		buf := make([]byte, 100)
		for range 100 { // repeat, so that cancel runs before, during and after the wait
			ctx, cancel := context.WithCancel(t.Context())
			go cancel()
			if _, err := s.In.Read(ctx, buf); !errors.Is(err, context.Canceled) {
				t.Fatalf("got %v", err)
			}
		}
		if err := send("kept"); err != nil {
			t.Fatal(err)
		}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		if n, err := s.In.Read(ended, buf); n != 0 || !errors.Is(err, context.Canceled) {
			t.Errorf("with an ended context: got %d, %v", n, err)
		}
		if n, err := s.In.Read(t.Context(), buf); err != nil || string(buf[:n]) != "kept" {
			t.Errorf("got %q, %v", buf[:n], err)
		}
	})
}

func TestCloseInterruptsAStdioRead(t *testing.T) {
	onPipes(t, func(t *testing.T, s *Stdio, _ func(string) error) {
		time.AfterFunc(20*time.Millisecond, func() { _ = s.Close() })
		if _, err := s.In.Read(t.Context(), make([]byte, 1)); !errors.Is(err, os.ErrClosed) {
			t.Errorf("got %v", err)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		if _, err := s.Out.Write(t.Context(), []byte("x")); !errors.Is(err, os.ErrClosed) {
			t.Errorf("a write afterwards: got %v", err)
		}
	})
}

func TestStdioEndOfInput(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer null.Close()
	s, err := NewStdio(r, null)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if _, err := w.WriteString("last"); err != nil {
		t.Fatal(err)
	}
	_ = w.Close()
	buf := make([]byte, 100)
	if n, err := s.In.Read(t.Context(), buf); err != nil || string(buf[:n]) != "last" {
		t.Errorf("got %q, %v", buf[:n], err)
	}
	for range 2 {
		if _, err := s.In.Read(t.Context(), buf); !errors.Is(err, io.EOF) {
			t.Errorf("got %v, want io.EOF", err)
		}
	}
	if n, err := s.Out.Write(t.Context(), []byte("away")); n != 4 || err != nil {
		t.Errorf("to the null device: got %d, %v", n, err)
	}
}

// A write that exceeds the pipe's buffer waits for the reader and loses no data.
func TestStdioWritesAll(t *testing.T) {
	onPipes(t, func(t *testing.T, s *Stdio, _ func(string) error) {
		want := []byte(strings.Repeat("0123456789abcdef", 64<<10)) // 1 MiB
		var got bytes.Buffer
		done := make(chan error, 1)
		go func() {
			buf := make([]byte, 10_000)
			for got.Len() < len(want) {
				n, err := s.In.Read(context.Background(), buf)
				if err != nil {
					done <- err
					return
				}
				got.Write(buf[:n])
			}
			done <- nil
		}()
		if n, err := s.Out.Write(t.Context(), want); n != len(want) || err != nil {
			t.Errorf("wrote %d, %v", n, err)
		}
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(got.Bytes(), want) {
			t.Error("the data read differs from the data written")
		}
	})
}

func TestCancelledStdioWriteReturnsTheBytesWritten(t *testing.T) {
	onPipes(t, func(t *testing.T, s *Stdio, _ func(string) error) {
		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			defer cancel()
			_, _ = s.In.Read(t.Context(), make([]byte, 1)) // wait until the write has begun
		}()
		n, err := s.Out.Write(ctx, make([]byte, 1<<20))
		if !errors.Is(err, context.Canceled) || n == 0 || n >= 1<<20 {
			t.Fatalf("got %d, %v", n, err)
		}
		read := 1
		buf := make([]byte, 64<<10)
		for read < n {
			m, err := s.In.Read(t.Context(), buf)
			if err != nil {
				t.Fatal(err)
			}
			read += m
		}
		if read != n {
			t.Errorf("read %d, want %d", read, n)
		}
	})
}

func TestStdioWriteWithoutAReaderFailsWithEPIPE(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	s, err := NewStdio(r, w)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	_ = r.Close()
	if err := s.In.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Out.Write(t.Context(), []byte("x")); !errors.Is(err, syscall.EPIPE) {
		t.Errorf("got %v, want EPIPE", err)
	}
}

func TestStdioOnFiles(t *testing.T) {
	path := filetest.Temp(t, "file", "content")
	in, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	out, err := os.Create(path + ".out")
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	s, err := NewStdio(in, out)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	buf := make([]byte, 100)
	n, err := s.In.Read(t.Context(), buf)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Out.Write(t.Context(), buf[:n]); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(path + ".out"); err != nil || string(got) != "content" {
		t.Errorf("got %q, %v", got, err)
	}
	if _, err := s.In.Read(t.Context(), buf); !errors.Is(err, io.EOF) {
		t.Errorf("got %v, want io.EOF", err)
	}
}

func TestNewStdioOfClosedFiles(t *testing.T) {
	f, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	_ = f.Close()
	if _, err := NewStdio(f, f); err == nil {
		t.Error("NewStdio accepted a closed file")
	}
	if _, err := NewStdio(nil, nil); !errors.Is(err, os.ErrInvalid) {
		t.Errorf("got %v", err)
	}
}

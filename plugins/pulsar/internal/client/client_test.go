// SPDX-License-Identifier: Apache-2.0

package client

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// answering starts a server that sends answer on every connection.
func answering(t *testing.T, answer string) Address {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	t.Cleanup(func() {
		l.Close()
		serving.Wait()
	})
	serving.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = io.WriteString(conn, answer)
			_, _ = io.Copy(io.Discard, conn) // closing before the client does could discard the answer
			conn.Close()
		}
	})
	address, err := ParseURL("pulsar://" + l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	return address
}

func TestServerOfAnotherProtocolFailsPermanently(t *testing.T) {
	for name, answer := range map[string]string{
		"HTTP":            "HTTP/1.1 400 Bad Request\r\n\r\n",
		"length-prefixed": "\x00\x00\x00\x05hello",
	} {
		t.Run(name, func(t *testing.T) {
			s := &settings.Settings{ConnectTimeout: core.Duration(waittest.Timeout), TLSVerifyHostname: new(true)}
			_, err := Connect(t.Context(), answering(t, answer), s, slog.New(slog.DiscardHandler), nil)
			if f, ok := errors.AsType[*core.Fault](err); !ok || f.Transient || !strings.Contains(f.Message, "not a Pulsar broker") {
				t.Errorf("got %v, want a permanent fault that says the server is not a Pulsar broker", err)
			}
		})
	}
}

func TestReconnectIsImmediateUntilAnAttemptFails(t *testing.T) {
	failures := 0
	delays := ReconnectBackoff(func() { failures++ })
	if d := delays.Next(); d != 0 || failures != 0 {
		t.Errorf("before the first attempt: got a delay of %v and %d failures, want none", d, failures)
	}
	if d := delays.Next(); d <= 0 || d > 100*time.Millisecond || failures != 1 {
		t.Errorf("after the first attempt: got a delay of %v and %d failures, want up to 100ms and 1", d, failures)
	}
}

func TestPanicThatTheLibraryRecoversIsLogged(t *testing.T) {
	var got strings.Builder
	l := &logger{observer: &observer{log: slog.New(slog.NewTextHandler(&got, nil))}}
	l.Errorf("recovered from panic on connection goroutine: %v\n%s", "index out of range", "goroutine 7")
	for _, want := range []string{"level=ERROR", "index out of range", `stack="goroutine 7"`} {
		if !strings.Contains(got.String(), want) {
			t.Errorf("got %q, want it to contain %q", &got, want)
		}
	}
}

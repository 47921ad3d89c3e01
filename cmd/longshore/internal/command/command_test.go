// SPDX-License-Identifier: Apache-2.0

//go:build unix

package command

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/childproc"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func TestMain(m *testing.M) {
	programtest.HideInstalled()
	leaktest.Main(m)
}

// shell returns a Command that runs script with sh, and the buffer that receives its log.
func shell(t *testing.T, script string) (*Command, *bytes.Buffer) {
	t.Helper()
	path, err := Find("sh")
	if err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	return &Command{
		Path: path, Args: []string{"-c", script}, Timeout: waittest.Timeout, ReturnOutput: true,
		Env: os.Environ(), Logger: slog.New(slog.NewTextHandler(&log, nil)),
	}, &log
}

// input returns an Input with the given payload.
func input(payload string) Input {
	return Input{
		Endpoint: "in", Subscription: "orders", Attempt: 2, MessageID: "m1",
		Message: core.Message{Name: "orders", Payload: []byte(payload)},
	}
}

func TestFailedCommandReturnsAnExitError(t *testing.T) {
	for _, tt := range []struct {
		name, script string
		want         ExitError
	}{
		{"bad input", "exit 65", ExitError{Status: 65}},
		{"dead letter", "echo first >&2; echo 'no such order' >&2; exit 70", ExitError{Status: 70, Stderr: "no such order", Output: "first\nno such order"}},
		{"retry", "exit 75", ExitError{Status: 75}},
		{"other", "exit 3", ExitError{Status: 3}},
		{"signal", "kill -9 $$", ExitError{Status: -1, Signal: syscall.SIGKILL}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c, _ := shell(t, tt.script)
			_, err := c.Run(t.Context(), input("x"))
			var got *ExitError
			if !errors.As(err, &got) {
				t.Fatalf("got %v, want an *ExitError", err)
			}
			tt.want.Command = c.Path
			if diff := cmp.Diff(&tt.want, got); diff != "" {
				t.Errorf("error (-want +got):\n%s", diff)
			}
		})
	}
}

func TestLargeBinaryPayloadIsUnchanged(t *testing.T) {
	// The payload is larger than a pipe's buffer, and contains newlines, NULs and invalid UTF-8.
	payload := bytes.Repeat([]byte("0123456789abcdef\n\x00\xff"), 50_000)
	c, _ := shell(t, "cat")
	got, err := c.Run(t.Context(), input(string(payload)))
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(payload, got.Payload) {
		t.Errorf("got %d bytes, want the %d that went in", len(got.Payload), len(payload))
	}
}

func TestUnreadPayloadIsNotAFailure(t *testing.T) {
	c, _ := shell(t, "exit 0")
	if _, err := c.Run(t.Context(), input(strings.Repeat("x", 1<<20))); err != nil {
		t.Errorf("got %v, want success although the command did not read its input", err)
	}
}

func TestEnvironment(t *testing.T) {
	c, _ := shell(t, `env | grep ^LONGSHORE_ | LC_ALL=C sort`)
	c.Env = append(c.Env, "LONGSHORE_HEADER_STALE=from a surrounding command", "LONGSHORE_NAME=stale")
	in := input("")
	in.Message.Headers = core.Headers{
		{Name: "x-tenant", Value: []byte("first")},
		{Name: "X-Tenant", Value: []byte("acme, the last counts")},
		{Name: "content-type", Value: []byte("text/plain; q=1")},
		{Name: "größe", Value: []byte("7")},
		{Name: "zero", Value: []byte("a\x00b")},
		{Name: "large", Value: bytes.Repeat([]byte("x"), maxHeaderBytes)},
	}
	got, err := c.Run(t.Context(), in)
	if err != nil {
		t.Fatal(err)
	}
	want := `LONGSHORE_ATTEMPT=2
LONGSHORE_ENDPOINT=in
LONGSHORE_HEADERS_LEFT_OUT=zero,large
LONGSHORE_HEADER_CONTENT_TYPE=text/plain; q=1
LONGSHORE_HEADER_GR__E=7
LONGSHORE_HEADER_X_TENANT=acme, the last counts
LONGSHORE_MESSAGE_ID=m1
LONGSHORE_NAME=orders
LONGSHORE_OUTPUT_HEADERS=/dev/fd/3
LONGSHORE_SUBSCRIPTION=orders
`
	if diff := cmp.Diff(want, string(got.Payload)); diff != "" {
		t.Errorf("environment (-want +got):\n%s", diff)
	}
}

func TestMessageTraceContextReplacesThatOfTheProcess(t *testing.T) {
	c, _ := shell(t, `printf %s "$TRACEPARENT,$TRACESTATE,$BAGGAGE"`)
	c.Env = append(c.Env, "TRACEPARENT=old", "TRACESTATE=old")
	in := input("")
	in.Trace = core.Headers{{Name: "traceparent", Value: []byte("new")}, {Name: "baggage", Value: []byte("a=1")}}
	if got, err := c.Run(t.Context(), in); err != nil || string(got.Payload) != "new,,a=1" {
		t.Errorf("got %q, %v", got.Payload, err)
	}
}

func TestCommandWritesHeaders(t *testing.T) {
	c, _ := shell(t, `cat >>"$LONGSHORE_OUTPUT_HEADERS"`)
	for text, want := range map[string]string{
		"content-type: text/csv\r\n\nurl:a:b\nempty:": `[content-type="text/csv" url="a:b" empty=""] <nil>`,
		"a=1": `invalid line in $LONGSHORE_OUTPUT_HEADERS: "a=1"`,
		strings.Repeat("a: 1\n", maxTotalHeaderBytes): "exceed the limit of 524288 bytes",
	} {
		out, err := c.Run(t.Context(), input(text))
		if got := fmt.Sprint([]core.Header(out.Headers), err); !strings.Contains(got, want) {
			t.Errorf("%.40q: got %.200s, want %s", text, got, want)
		}
	}
	c.ReturnOutput = false
	if _, err := c.Run(t.Context(), input("a: 1")); err != nil {
		t.Errorf("without forward: %v", err)
	}
}

// A message with 3000 headers that total 1 MiB must not make the environment too large to start the command.
func TestManyHeaders(t *testing.T) {
	c, _ := shell(t, `env | grep -c ^LONGSHORE_HEADER_`)
	in := input("")
	for i := range 3000 {
		in.Message.Headers = append(in.Message.Headers, core.Header{
			Name: "h" + strconv.Itoa(i), Value: bytes.Repeat([]byte("v"), 350),
		})
	}
	got, err := c.Run(t.Context(), in)
	if err != nil {
		t.Fatal(err)
	}
	if n, _ := strconv.Atoi(strings.TrimSpace(string(got.Payload))); n < 1000 || n > 2000 {
		t.Errorf("got %s headers, want as many as fit in %d bytes", got.Payload, maxTotalHeaderBytes)
	}
}

func TestOutputGoesToTheLog(t *testing.T) {
	c, log := shell(t, `echo out; echo err >&2; head -c 100000 /dev/zero | tr '\0' 'x'`)
	c.ReturnOutput = false
	got, err := c.Run(t.Context(), input(""))
	if err != nil || got.Payload != nil {
		t.Fatalf("got %q, %v; want neither", got.Payload, err)
	}
	for _, want := range []string{"msg=out ", "msg=err ", "stream=stdout", "stream=stderr", `msg="command output truncated"`} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("log lacks %s:\n%.500s", want, log)
		}
	}
	if log.Len() > 3*maxLoggedBytes {
		t.Errorf("log has %d bytes, want it bounded", log.Len())
	}
}

func TestEndOfALongOutputIsLogged(t *testing.T) {
	for _, lines := range []int{200, 20_000} {
		c, log := shell(t, `cat >&2; exit 1`)
		_, err := c.Run(t.Context(), input("first\n"+strings.Repeat("a line of thirty bytes or so\n", lines)+"Traceback\nValueError: no\n"))
		got := log.String()
		if !strings.Contains(got, "msg=first ") || !strings.Contains(got, "msg=Traceback ") || !strings.HasSuffix(err.Error(), ": ValueError: no") {
			t.Errorf("%d lines: got %v and the log\n%s", lines, err, got)
		}
		if truncated := strings.Contains(got, "truncated"); truncated != (lines > 200) {
			t.Errorf("%d lines: truncated is %v", lines, truncated)
		}
	}
}

func TestTooLargePayload(t *testing.T) {
	c, _ := shell(t, `head -c 67108865 /dev/zero`)
	_, err := c.Run(t.Context(), input(""))
	if err == nil || !strings.Contains(err.Error(), "67108865 bytes exceeds the payload limit of 67108864") {
		t.Errorf("got %v, want both sizes", err)
	}
}

func TestTimeoutEndsACommandThatHangs(t *testing.T) {
	c, _ := shell(t, `exec sleep 3600`)
	c.Timeout = 20 * time.Millisecond
	_, err := c.Run(t.Context(), input(""))
	if exit, ok := errors.AsType[*ExitError](err); !ok || exit.Timeout != c.Timeout {
		t.Errorf("got %v, want a timeout", err)
	}
}

// A background process that the command leaves behind does not delay the result, and is killed.
func TestBackgroundProcessIsKilled(t *testing.T) {
	pidFile := filepath.Join(t.TempDir(), "pid")
	c, _ := shell(t, `sleep 3600 & echo $! > `+pidFile+`; echo done`)
	got, err := c.Run(t.Context(), input(""))
	if err != nil || string(got.Payload) != "done\n" {
		t.Errorf("got %q, %v; want its output", got.Payload, err)
	}
	awaitExit(t, pidFile)
}

// Cancellation kills the command's whole process group. A timeout uses the same mechanism.
func TestCancelEndsTheCommandAndItsChildren(t *testing.T) {
	for name, trap := range map[string]string{"exits on SIGTERM": "exit 0", "ignores SIGTERM": ""} {
		t.Run(name, func(t *testing.T) {
			pidFile := filepath.Join(t.TempDir(), "pid")
			c, _ := shell(t, `trap '`+trap+`' TERM; sleep 3600 & echo $! > `+pidFile+`; wait`)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			ended := make(chan error, 1)
			go func() {
				_, err := c.Run(ctx, input(""))
				ended <- err
			}()
			programtest.AwaitPID(t, pidFile)
			cancel()
			if err := waittest.Receive(t, ended); !errors.Is(err, context.Canceled) {
				t.Errorf("got %v, want %v", err, context.Canceled)
			}
			awaitExit(t, pidFile)
		})
	}
}

// awaitExit waits until the process whose ID is in pidFile has exited.
func awaitExit(t *testing.T, pidFile string) {
	t.Helper()
	pid := programtest.AwaitPID(t, pidFile)
	waittest.Until(t, "the process has exited", func() bool { return !childproc.Alive(pid) })
}

func TestFind(t *testing.T) {
	dir := t.TempDir()
	plain := filepath.Join(dir, "plain")
	filetest.Write(t, plain, "x")
	for _, tt := range []struct{ name, program, want string }{
		{"missing", "longshore-no-such-program", "executable file not found in $PATH; install it or use its full path"},
		{"missing path", filepath.Join(dir, "none"), "no such file or directory; install it or use its full path"},
		{"not executable", plain, "not an executable file; run chmod +x"},
		{"directory", dir, "; "},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, err := Find(tt.program)
			if err == nil || !strings.Contains(err.Error(), tt.program) || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("got %v, want it to name %s and say %q", err, tt.program, tt.want)
			}
		})
	}
	t.Run("current directory", func(t *testing.T) {
		t.Chdir(dir)
		t.Setenv("PATH", ".")
		if err := os.Chmod(plain, 0o700); err != nil {
			t.Fatal(err)
		}
		if _, err := Find("plain"); err == nil || !strings.Contains(err.Error(), "use ./plain") {
			t.Errorf("got %v, want the advice to use ./plain", err)
		}
	})
}

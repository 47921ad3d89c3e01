// SPDX-License-Identifier: Apache-2.0

package command

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/childproc"
	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// roleFlag makes the test binary act as a command. A role and its argument follow.
const roleFlag = "--role"

func TestMain(m *testing.M) {
	if len(os.Args) == 4 && os.Args[1] == roleFlag {
		os.Exit(play(os.Args[2], os.Args[3]))
	}
	leaktest.Main(m)
}

func play(role, arg string) (status int) {
	switch role {
	case "cat":
		io.Copy(os.Stdout, os.Stdin)
	case "fail":
		fmt.Fprint(os.Stderr, "no such order\r\n")
		status, _ = strconv.Atoi(arg)
	case "env":
		for name := range strings.FieldsSeq(arg) {
			fmt.Printf("%s;", os.Getenv(name))
		}
	case "headers":
		f, _ := os.OpenFile(os.Getenv(envOutputHeaders), os.O_WRONLY|os.O_APPEND, 0)
		io.Copy(f, os.Stdin)
	case "hang":
		os.WriteFile(arg, fmt.Append(nil, os.Getpid()), 0o600)
		time.Sleep(time.Hour)
	case "parent":
		child := exec.Command(os.Args[0], roleFlag, "hang", arg)
		child.Stdout = os.Stdout
		child.Run()
	case "host":
		self("parent", arg).Run(context.Background(), input(""))
	case "nibble":
		os.Stdin.Read(make([]byte, 10))
		return 3
	case "worker":
		return work(arg)
	}
	return status
}

// work replies with its process ID. It exits before it reads while the file down exists.
func work(down string) (status int) {
	if _, err := os.Stat(down); err == nil {
		return 1
	}
	for in := bufio.NewReader(os.Stdin); ; {
		var r request
		if line, _ := in.ReadBytes('\n'); json.Unmarshal(line, &r) != nil {
			return 0
		}
		if *r.Payload == "hang" {
			time.Sleep(time.Hour)
		}
		fmt.Printf(`{"id":%q,"payload":%d}`+"\r\n", r.ID, os.Getpid())
		if *r.Payload == "last" {
			return 0
		}
	}
}

func self(role, arg string) *Command {
	return &Command{
		Path: os.Args[0], Args: []string{roleFlag, role, arg}, Timeout: waittest.Timeout, ReturnOutput: true,
		Env: os.Environ(), Logger: slog.New(slog.DiscardHandler),
	}
}

func input(payload string) Input {
	return Input{Message: core.Message{Name: "orders", Payload: []byte(payload)}}
}

func pool(t *testing.T, role, arg string) *Pool {
	p := &Pool{Command: self(role, arg)}
	t.Cleanup(p.Close)
	return p
}

func workerPID(t *testing.T, p *Pool, payload string) string {
	t.Helper()
	out, err := p.Run(t.Context(), input(payload))
	if err != nil {
		t.Fatal(err)
	}
	return string(out.Payload)
}

func awaitExit(t *testing.T, pid int) {
	t.Helper()
	waittest.Until(t, "the process has exited", func() bool { return !childproc.Alive(pid) })
}

func TestLargeBinaryPayloadIsUnchanged(t *testing.T) {
	payload := bytes.Repeat([]byte("0123456789\r\n\x00\x1a\xff"), 50_000)
	if got, err := self("cat", "").Run(t.Context(), input(string(payload))); err != nil || !bytes.Equal(got.Payload, payload) {
		t.Errorf("got %d bytes and %v, want the %d that went in", len(got.Payload), err, len(payload))
	}
}

func TestExitStatusIsReported(t *testing.T) {
	for status, want := range map[int]string{70: "exit status 70: no such order", statusControlCExit: "exit status 0xc000013a: no such order"} {
		_, err := self("fail", strconv.Itoa(status)).Run(t.Context(), input(strings.Repeat("unread", 1<<17)))
		if !errors.Is(err, Status(status)) || !strings.HasSuffix(err.Error(), want) || Interrupted(err) != (status != 70) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestEnvironmentIgnoresCaseAndKeepsText(t *testing.T) {
	c := self("env", "LONGSHORE_HEADER_STALE TRACESTATE LONGSHORE_HEADER_TEXT LONGSHORE_HEADERS_LEFT_OUT")
	c.Env = append(c.Env, "longshore_header_stale=old", "TraceState=old")
	const text = `größe "& exit 1 %PATH% ^`
	in := input("")
	in.Trace = core.Headers{{Name: "traceparent", Value: []byte("new")}}
	in.Message.Headers = core.Headers{
		{Name: "text", Value: []byte(text)},
		{Name: "binary", Value: []byte("\xff")},
		{Name: "large", Value: bytes.Repeat([]byte("x"), maxVariable)},
	}
	got, err := c.Run(t.Context(), in)
	if want := ";;" + text + ";binary,large;"; err != nil || string(got.Payload) != want {
		t.Errorf("got %q, %v; want %q", got.Payload, err, want)
	}
}

func TestCommandWritesHeadersToATemporaryFile(t *testing.T) {
	t.Setenv("TMP", t.TempDir())
	for text, want := range map[string]string{
		"a: 1\r\nb: 2\r\n":                            `[a="1" b="2"] <nil>`,
		"\xff\xfea\x00:\x001\x00":                     `[a="1"] <nil>`,
		strings.Repeat("a: 1\n", maxTotalHeaderBytes): "exceed the limit",
	} {
		out, err := self("headers", "").Run(t.Context(), input(text))
		if got := fmt.Sprint([]core.Header(out.Headers), err); !strings.Contains(got, want) {
			t.Errorf("%.40q: got %.200s, want %s", text, got, want)
		}
	}
	if left, _ := os.ReadDir(os.TempDir()); len(left) > 0 {
		t.Errorf("got the leftover files %v", left)
	}
}

func TestCancelEndsTheCommandsChildren(t *testing.T) {
	pidFile := filepath.Join(t.TempDir(), "pid")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		_, err := self("parent", pidFile).Run(ctx, input(""))
		ended <- err
	}()
	child := programtest.AwaitPID(t, pidFile)
	cancel()
	if err := waittest.Receive(t, ended); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
	awaitExit(t, child)
}

func TestDeathEndsTheCommandsChildren(t *testing.T) {
	pidFile := filepath.Join(t.TempDir(), "pid")
	host := exec.CommandContext(t.Context(), os.Args[0], roleFlag, "host", pidFile)
	host.Env = append(os.Environ(), "TMP="+t.TempDir())
	if err := host.Start(); err != nil {
		t.Fatal(err)
	}
	child := programtest.AwaitPID(t, pidFile)
	host.Process.Kill()
	host.Wait()
	awaitExit(t, child)
}

func TestFindRefusesScripts(t *testing.T) {
	for name, want := range map[string]string{"a.bat": "batch file", "a.CMD": "batch file", "a.py": "interpreter"} {
		if _, err := Find(filetest.Temp(t, name, "")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", name, err, want)
		}
	}
}

func TestWorkerIsReusedUntilItExitsOrHangs(t *testing.T) {
	p := pool(t, "worker", "")
	first := workerPID(t, p, strings.Repeat("x", 1<<20))
	if same, next := workerPID(t, p, "last"), workerPID(t, p, "x"); same != first || next == first {
		t.Errorf("got the processes %s, %s and %s, want a new one only for the last message", first, same, next)
	}
	p.Command.Timeout = 20 * time.Millisecond
	if _, err := p.Run(t.Context(), input("hang")); err == nil || !strings.Contains(err.Error(), "timed out after 20ms") {
		t.Errorf("got %v, want a timeout", err)
	}
}

func TestWorkerHasStartedOnceItReadsAnyByte(t *testing.T) {
	for _, payload := range []string{"x", strings.Repeat("x", 1<<20)} {
		if _, err := pool(t, "fail", "3").Run(t.Context(), input(payload)); !errors.Is(err, ErrStart) {
			t.Errorf("%d bytes, none read: got %v, want ErrStart", len(payload), err)
		}
		if _, err := pool(t, "nibble", "").Run(t.Context(), input(payload)); errors.Is(err, ErrStart) || !errors.Is(err, Status(3)) {
			t.Errorf("%d bytes, some read: got %v, want a failed message", len(payload), err)
		}
	}
}

func TestProcessThatNeverReadsHasNotStarted(t *testing.T) {
	c := self("hang", "")
	c.Timeout = 10 * readPoll
	w, err := startWorker(c, Input{})
	if err != nil {
		t.Fatal(err)
	}
	if err := w.awaitStart(t.Context()); !errors.Is(err, ErrStart) {
		t.Errorf("got %v, want ErrStart", err)
	}
}

func TestFailedStartIsAnOutageUntilAProcessReads(t *testing.T) {
	down := filepath.Join(t.TempDir(), "down")
	p := pool(t, "worker", down)
	workerPID(t, p, "last")
	filetest.Write(t, down, "")
	if _, err := p.Run(t.Context(), input("x")); !errors.As(err, new(*hostlink.HandlerDownError)) {
		t.Fatalf("got %v, want an outage", err)
	}
	waittest.Until(t, "the file is removed", func() bool { return os.Remove(down) == nil })
	waittest.Until(t, "the outage has ended", p.isUp)
	workerPID(t, p, "x")
}

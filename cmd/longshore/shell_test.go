// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	mochi "github.com/mochi-mqtt/server/v2"
	"github.com/mochi-mqtt/server/v2/hooks/auth"
	"github.com/mochi-mqtt/server/v2/listeners"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
)

// background starts longshore and waits until its log contains ready. The returned function sends SIGTERM if
// stop is true, waits for a successful exit, and returns standard output.
func background(t *testing.T, ready string, args ...string) func(stop bool) string {
	t.Helper()
	var out, errs logtest.Log
	cmd := command(t, args...)
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	errs.Await(t, ready)
	return func(stop bool) string {
		t.Helper()
		if stop {
			cmd.Process.Signal(syscall.SIGTERM)
		}
		if err := cmd.Wait(); err != nil {
			t.Errorf("%v: %v\n%s", args, err, &errs)
		}
		return out.String()
	}
}

// wantOutput checks the exact output of a successful command line, which is split at spaces.
func wantOutput(t *testing.T, line, want string) {
	t.Helper()
	if r := finish(t, command(t, strings.Fields(line)...)); r.status != 0 || r.out != want {
		t.Fatalf("%s: got %+v, want %q", line, r, want)
	}
}

func TestInitialServiceWorksWithTheShellTools(t *testing.T) {
	t.Chdir(t.TempDir())
	expect(t, 0, "Created service.yaml", "init")
	expect(t, 2, "choose another name", "init")
	out := expect(t, 0, "service.yaml.db will be created", "doctor", "service.yaml")
	expected := strings.Count(out, "[--accept-risk journal:file_system]") // TMPDIR may be a tmpfs
	if files, _ := os.ReadDir("."); len(files) != 1 || strings.Count(out, "warn") != expected {
		t.Errorf("doctor created files or warned: %v\n%s", files, out)
	}
	defer background(t, "host is ready", "run", "service.yaml")(true)
	watch := background(t, "Subscribed", "sub", "service.yaml", "in", "orders", "-n1", "--show-headers")
	wantOutput(t, "pub service.yaml in orders address1 -H k:a:b --key c-17 -n2", "Published 2 messages.\n")
	if got := watch(false); !strings.HasPrefix(got, "[orders] address1\n") || !strings.Contains(got, "  k: a:b\n  partition-key: c-17\n") {
		t.Errorf("got %q", got)
	}
	os.WriteFile("payload", []byte("address2"), 0o600)
	wantOutput(t, "pub service.yaml in orders -f payload", "Published 1 message.\n")
	piped := command(t, "pub", "-t", "file", "-s", "path=in.ss", "orders")
	piped.Stdin = strings.NewReader("address3")
	finish(t, piped)
	wantOutput(t, "sub service.yaml out shipped --option start=beginning -n4 -o raw", "address1\naddress1\naddress2\naddress3\n")
	expect(t, 0, `"failed": 0`, "doctor", "service.yaml", "-o", "json")
	expect(t, 3, "holds the lock", "pub", "service.yaml", "out", "shipped", "x")

	// A group advances only past the messages that were printed.
	wantOutput(t, "sub service.yaml in orders --option group=mine -n2 -o raw", "address1\naddress1\n")
	wantOutput(t, "sub service.yaml in orders --option group=mine --option replay=true -o raw", "address2\naddress3\n")
}

func TestSubStartsAtTheEndOfAStreamFileUnlessItReplays(t *testing.T) {
	t.Chdir(t.TempDir())
	const target = " -t file -s path=a.ss k "
	wantOutput(t, "pub"+target+"old", "Published 1 message.\n")
	watch := background(t, "Subscribed", strings.Fields("sub"+target+"-n1")...)
	wantOutput(t, "pub"+target+"new", "Published 1 message.\n")
	if got := watch(false); got != "[k] new\n" {
		t.Errorf("got %q, want only the new record", got)
	}
	wantOutput(t, "sub"+target+"--option replay=true -o raw", "old\nnew\n")
	if _, err := os.Stat("a.ss.groups"); err == nil {
		t.Error("sub left a group behind")
	}
}

func TestReadingAMissingStreamFileCreatesNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	file := service(t, "endpoints: {in: {transport: file, settings: {path: typo.ss}}}\nsubscriptions: [{from: in, name: a, exec: cat}]\n")
	for _, args := range []string{"sub -t file -s path=typo.ss a", "sub " + file + " in a --option group=g", "request " + file + " in a x"} {
		expect(t, 3, "there is no stream file at typo.ss", strings.Fields(args)...)
		if files, _ := os.ReadDir("."); len(files) > 0 {
			t.Fatalf("%s created %v", args, files)
		}
	}
}

func TestShellToolsLeaveTheMQTTSessionAlone(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	broker := mochi.New(&mochi.Options{Logger: slog.New(slog.DiscardHandler)})
	broker.AddHook(new(auth.AllowHook), nil)
	broker.AddListener(listeners.NewNet("test", l))
	broker.Serve()
	defer l.Close() // closing the listener is enough, because every client disconnects on exit
	file := service(t, `
endpoints:
  m: {transport: mqtt, settings: {url: "mqtt://`+l.Addr().String()+`", client_id: svc, session_expiry: 1h}}
subscriptions:
  - {from: m, name: a/in, options: {group: g}, forward: {to: m, name: a/out}, max_attempts: 1, lossy: true}
`)
	defer background(t, "host is ready", "run", file)(true)
	session, _ := broker.Clients.Get("svc")
	watch := background(t, "Subscribed", "sub", file, "m", "a/#", "-n2")
	expect(t, 0, "connected to mqtt", "doctor", file, "--timeout=1m")
	expect(t, 0, "Published 1", "pub", file, "m", "a/in", "x")
	if got := watch(false); !strings.Contains(got, "[a/in] x\n") || !strings.Contains(got, "[a/out] x\n") {
		t.Errorf("got %q, want the message and the service's output", got)
	}
	if session.Closed() {
		t.Error("the service was disconnected")
	}
	for id, c := range broker.Clients.GetAll() {
		if id != "svc" && c.Properties.Props.SessionExpiryInterval > 0 {
			t.Errorf("a tool left the session %s behind", id)
		}
	}
}

func TestPubReachesABoundZeroMQService(t *testing.T) {
	t.Chdir(t.TempDir())
	file := service(t, `
endpoints:
  z: {transport: zmq, settings: {pattern: queue, bind: "ipc://q", peer_wait: 10s, max_message: 1MB}}
  f: {transport: file, settings: {path: out.ss}}
subscriptions:
  - {from: z, name: jobs, forward: {to: f, name: done}, max_attempts: 1, lossy: true}
`)
	expect(t, 0, "can listen on ipc://q", "doctor", file)
	defer background(t, "host is ready", "run", file)(true)
	expect(t, 0, "expected if the service is running", "doctor", file)
	expect(t, 0, "Published 1", "pub", file, "z", "jobs", "x")
	wantOutput(t, "sub -t file -s path=out.ss done --option start=beginning -n1", "[done] x\n")
}

func TestRequestPrintsEachReply(t *testing.T) {
	h := host.New(host.WithLogger(slog.New(slog.DiscardHandler)))
	rpc := h.Endpoint("rpc", host.Plugin{Name: "zmq", Path: plugin("zmq")}, map[string]any{"pattern": "rpc", "bind": "tcp://127.0.0.1:0"})
	disk := h.Endpoint("disk", host.Plugin{Name: "file", Path: plugin("file")}, map[string]any{"path": t.TempDir() + "/retries.ss"})
	host.HandleReply(rpc.Subscription("greet"), func(_ context.Context, m *host.Message[[]byte]) ([]byte, error) {
		return []byte(m.Header("word") + " " + string(m.Value)), nil
	}, host.RetryTo(disk.To("greet")), host.Lossy())
	ran := make(chan error)
	go func() { ran <- h.Run(t.Context()) }()
	t.Cleanup(func() { <-ran })
	if err := h.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PEER", rpc.Addresses()[0])
	wantOutput(t, "request -t zmq -s pattern=rpc -s peer_wait=10s -s connect=${env:PEER} greet you -H word:hi -n2 -o raw", "hi you\nhi you\n")
}

func TestDoctorReportsEveryFailure(t *testing.T) {
	t.Chdir(t.TempDir())
	os.WriteFile("text.ss", []byte(strings.Repeat("text", 100)), 0o600)
	out := expect(t, 3, "fail", "doctor", service(t, `
journal: {path: state/retries.db}
endpoints:
  a: {transport: file, settings: {path: data/a.ss}}
  b: {transport: file, settings: {path: text.ss}}
  c: {transport: absent}
  d: {transport: zmq, settings: {pattern: queue, connect: ["ipc://nobody"]}}
subscriptions:
  - {from: a, name: x, options: {group: g}, exec: {command: [no-such-handler]}}
`))
	for _, want := range []string{
		"state does not exist; create it", "data does not exist; create it", "fail  endpoint b",
		"longshore-transport-absent", "skip  endpoint c", "start the peer", "no-such-handler",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("the report lacks %q:\n%s", want, out)
		}
	}
	expect(t, 2, "did you mean endpoints", "doctor", service(t, "endponts: {}"))
}

func TestPubOnABoundFanOutWaitsForASubscriber(t *testing.T) {
	t.Chdir(t.TempDir())
	pub := background(t, "host is ready", strings.Fields("pub -t zmq -s pattern=fan-out -s bind=ipc://f news x --timeout=1m --log-level=info")...)
	wantOutput(t, "sub -t zmq -s pattern=fan-out -s connect=ipc://f news -n1", "[news] x\n")
	if got := pub(false); got != "Published 1 message.\n" {
		t.Errorf("got %q", got)
	}
}

func TestShellToolsEnforceTheLock(t *testing.T) {
	t.Chdir(t.TempDir())
	expect(t, 0, "", "init")
	expect(t, 0, "", "plugin", "lock", "service.yaml")
	lock, _ := os.ReadFile("longshore.lock")
	os.WriteFile("longshore.lock", regexp.MustCompile(`[0-9a-f]{64}`).ReplaceAll(lock, []byte(strings.Repeat("0", 64))), 0o600)
	expect(t, 3, "fail  lock file", "doctor", "service.yaml")
	expect(t, 3, "plugin lock service.yaml", "pub", "service.yaml", "in", "orders", "x")
}

func TestMissingScriptFailsBeforeAnyDelivery(t *testing.T) {
	t.Parallel()
	file := service(t, `
endpoints:
  p: {transport: pipe, stdio: true, settings: {loopback: true}}
subscriptions:
  - {from: p, name: a, exec: {command: [sh, missing.sh]}, max_attempts: 3}
`)
	expect(t, 3, "missing.sh does not exist", "run", file)
	expect(t, 3, "missing.sh does not exist", "doctor", file)
	expect(t, 0, "Handler result", "explain", file)
}

func numberedLines(count int) string {
	var lines strings.Builder
	for i := range count {
		fmt.Fprintln(&lines, i+1)
	}
	return lines.String()
}

func TestLinesReachAFileInOrderThroughAGroup(t *testing.T) {
	t.Chdir(t.TempDir())
	lines := numberedLines(2000)
	os.WriteFile("lines", []byte(lines), 0o600)
	wantOutput(t, "pub -t file -s path=a.ss k --lines -f lines", "Published 2000 messages.\n")
	wantOutput(t, "pub -t file -s path=a.ss k --lines", "Published 0 messages.\n")

	const sub = "sub -t file -s path=a.ss k --option group=g --option replay=true -o raw"
	subInto := func(flag int) error {
		out, err := os.OpenFile("out", flag|os.O_CREATE, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		defer out.Close()
		cmd := command(t, strings.Fields(sub)...)
		cmd.Stdout = out
		return cmd.Run()
	}
	if err := subInto(os.O_RDONLY); err == nil { // it must ack none of the messages that it could not write
		t.Error("sub did not report the failed write")
	}
	if err := subInto(os.O_WRONLY); err != nil {
		t.Fatal(err)
	}
	if got, _ := os.ReadFile("out"); string(got) != lines {
		t.Errorf("got %d bytes that differ from the %d published", len(got), len(lines))
	}
	wantOutput(t, sub, "")
}

func TestPubReportsARefusedLineWhileItsInputStaysOpen(t *testing.T) {
	t.Chdir(t.TempDir())
	const target = " -t zmq -s pattern=queue -s max_message=1KiB jobs "
	sub := background(t, "Subscribed", strings.Fields("sub"+target+"-s bind=ipc://q --consume -n2 -o raw")...)
	in, lines, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	defer lines.Close()
	fmt.Fprintf(lines, "a\n\nb\n%s\n", strings.Repeat("c", 2000))
	pub := command(t, strings.Fields("pub"+target+"-s connect=ipc://q -s peer_wait=10s --lines")...)
	pub.Stdin = in
	r := finish(t, pub)
	if r.status != 1 || r.out != "Published 2 messages; 1 failed.\n" || !strings.Contains(r.err, "stopped at line 4") {
		t.Errorf("got %+v, want the counts and the failed line", r)
	}
	if got := sub(false); got != "a\nb\n" {
		t.Errorf("got %q, want the lines before the failure", got)
	}
}

// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/base/childproc"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// forwardingService forwards every message that it reads.
const forwardingService = `
endpoints:
  pipe: {transport: pipe, stdio: true}
subscriptions:
  - {from: pipe, name: orders, forward: {to: pipe, name: checked}, retry_to: {to: pipe, name: orders}}
`

// execService is a service that runs a shell script for each message; copies and
// dead letters go to the same pipe.
func execService(script, more string) string {
	return fmt.Sprintf(`
endpoints:
  pipe: {transport: pipe, stdio: true, settings: {loopback: true}}
subscriptions:
  - from: pipe
    name: orders
    exec: {command: [sh, -c, %q], timeout: 100s, trim_newline: true}
    forward: {to: pipe, name: done}
    dead_letter: {to: pipe, name: dead}
%s`, script, more)
}

// dropBadInput ends a service file, and makes exit status 65 drop the message.
const dropBadInput = "defaults: {exec: {on_exit: {65: drop}}}\n"

func TestLastLineNeedsNoNewline(t *testing.T) {
	t.Parallel()
	r := run(t, service(t, forwardingService), "[orders] one\n[orders] two\n[orders] three")
	if got := payloadsByKey(t, r.out); r.status != 0 || len(got["checked"]) != 3 || len(got) != 1 {
		t.Errorf("got status %d and %v, want three lines on checked:\n%s", r.status, got, r.err)
	}
}

func TestDeadLetterOnAnotherTransportIsReadBackWithItsCause(t *testing.T) {
	t.Parallel()
	endpoints := fmt.Sprintf(`
endpoints:
  pipe: {transport: pipe, stdio: true, settings: {loopback: true, plain_output: true}}
  file: {transport: file, settings: {path: %q}}
subscriptions:`, filepath.Join(t.TempDir(), "dead.ss"))
	worker := service(t, endpoints+`
  - from: pipe
    name: orders
    exec: [sh, -c, 'echo no stock >&2; exit 75']
    max_attempts: 3
    dead_letter: {to: file, name: dead.orders, causes: true}
`)
	if r := run(t, worker, "[orders] one\n"); r.status != 6 {
		t.Fatalf("got status %d:\n%s", r.status, r.err)
	}
	reader := service(t, endpoints+`
  - from: file
    name: dead.*
    options: {group: reader, replay: true}
    exec: [sh, -c, 'printf %s "$LONGSHORE_NAME $(cat) $LONGSHORE_HEADER_X_LONGSHORE_ATTEMPTS ${LONGSHORE_HEADER_X_LONGSHORE_REASON##*: }"']
    forward: {to: pipe, name: out}
    lossy: true
`)
	const want = "dead.orders one 3 exit status 75\n"
	if r := run(t, reader, ""); r.status != 0 || r.out != want {
		t.Errorf("got status %d and %q, want %q:\n%s", r.status, r.out, want, r.err)
	}
}

func TestSamplePipeServiceFileRuns(t *testing.T) {
	t.Parallel()
	r := run(t, "internal/config/testdata/good/pipe.yaml", "[orders] one\n[returns] two\nthree\n")
	if r.status != 6 {
		t.Fatalf("got status %d:\n%s", r.status, r.err)
	}
	if got := payloadsByKey(t, r.out); len(got["dead"]) != 1 || !slices.Equal(got["checked"], []string{"one", "three"}) {
		t.Errorf("got %q, want the orders line and the line without a key on checked, and one dead letter", got)
	}
}

// Even with debug logging and a failing handler, standard output contains only message lines.
func TestStandardOutputContainsOnlyMessages(t *testing.T) {
	t.Parallel()
	file := service(t, execService(`echo noise >&2; read -r x; [ "$x" != bad ] || exit 65; echo "$x"`, dropBadInput))
	r := run(t, file, "[orders] one\n[orders] bad\n[orders] two\n", "--log-level", "debug")
	if r.status != 0 {
		t.Fatalf("got status %d:\n%s", r.status, r.err)
	}
	if n := len(payloadsByKey(t, r.out)["done"]); n != 2 {
		t.Errorf("got %q, want two lines", r.out)
	}
	for _, want := range []string{"level=DEBUG", "host is ready", "host stopped", "msg=noise", "code=L-ERR"} {
		if !strings.Contains(r.err, want) {
			t.Errorf("standard error lacks %q", want)
		}
	}
}

// Two services are joined by a pipe. Every message passes through both, and both exit at the end of the input.
func TestPipelineOfTwoServices(t *testing.T) {
	t.Parallel()
	second := service(t, strings.NewReplacer("orders", "checked", "checked", "final").Replace(forwardingService))
	first := command(t, "run", service(t, forwardingService))
	next := command(t, "run", second)
	var input strings.Builder
	for i := range 500 {
		fmt.Fprintf(&input, "[orders] {\"id\":%d}\n", i)
	}
	first.Stdin = strings.NewReader(input.String())
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	var errs logtest.Log
	first.Stdout, first.Stderr = write, &errs
	next.Stdin = read
	if err := first.Start(); err != nil {
		t.Fatal(err)
	}
	write.Close()
	ended := make(chan error, 1)
	go func() { ended <- first.Wait() }()
	r := finish(t, next)
	read.Close()
	if err := <-ended; err != nil || r.status != 0 {
		t.Fatalf("got %v and status %d:\n%s%s", err, r.status, errs.String(), r.err)
	}
	if got := payloadsByKey(t, r.out); len(got["final"]) != 500 || len(got) != 1 {
		t.Errorf("got %d lines on final and %d keys, want 500 lines and one key", len(got["final"]), len(got))
	}
}

// When the reader of standard output goes away, the service exits with status 4 and names the failed endpoint.
func TestBrokenPipe(t *testing.T) {
	cmd := command(t, "run", service(t, forwardingService))
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	feed, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	var errs logtest.Log
	cmd.Stdout, cmd.Stderr = write, &errs
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	write.Close()
	read.Close()
	for range 1000 {
		if _, err := feed.Write([]byte("[orders] x\n")); err != nil {
			break // the service has exited
		}
	}
	err = cmd.Wait() // the service must exit although its standard input is still open
	if cmd.ProcessState.ExitCode() != 4 {
		t.Fatalf("got %v, want status 4:\n%s", err, errs.String())
	}
	if !strings.Contains(errs.String(), "longshore: endpoint pipe") {
		t.Errorf("the error does not name the endpoint:\n%s", errs.String())
	}
	checkPluginsExited(t, errs.String())
}

func TestExitStatusesBecomeOutcomes(t *testing.T) {
	t.Parallel()
	script := `read -r x
case $x in
ack) echo "acked at $LONGSHORE_ATTEMPT" ;;
retry) [ "$LONGSHORE_ATTEMPT" -gt 1 ] || exit 75; echo "retried at $LONGSHORE_ATTEMPT" ;;
other) [ "$LONGSHORE_ATTEMPT" -gt 2 ] || exit 9; echo "other at $LONGSHORE_ATTEMPT" ;;
drop) exit 65 ;;
dead) exit 70 ;;
never) exit 1 ;;
esac`
	file := service(t, execService(script, "    max_attempts: 3\n"+dropBadInput))
	r := run(t, file, "[orders] ack\n[orders] retry\n[orders] other\n[orders] drop\n[orders] dead\n[orders] never\n")
	if r.status != 6 {
		t.Fatalf("got status %d:\n%s", r.status, r.err)
	}
	got := payloadsByKey(t, r.out)
	for _, want := range []string{"acked at 1", "retried at 2", "other at 3"} {
		if !containsPayload(got["done"], want) {
			t.Errorf("done lacks %q: %q", want, got["done"])
		}
	}
	if len(got["done"]) != 3 || len(got["dead"]) != 2 || len(got) != 2 {
		t.Errorf("got %q, want three done and two dead letters (dead and never)", got)
	}
	for outcome, n := range map[string]int{"drop": 1, "dead-letter": 1} {
		if c := len(regexp.MustCompile(`code=L-ERR .*outcome=`+outcome+` `).FindAllString(r.err, -1)); c != n {
			t.Errorf("got %d log lines with outcome %s, want %d:\n%s", c, outcome, n, r.err)
		}
	}
}

// containsPayload reports whether any payload equals text after its envelope is
// removed.
func containsPayload(payloads []string, text string) bool {
	for _, p := range payloads {
		if payload(p) == text {
			return true
		}
	}
	return false
}

// When a command times out, its process group is killed and its message is retried.
func TestCommandTimeout(t *testing.T) {
	t.Parallel()
	pidFile := filepath.Join(t.TempDir(), "pid")
	// Allow many attempts, because the retries may time out too on a slow machine.
	script := fmt.Sprintf(`[ -s %[1]s ] && echo again && exit; sleep 600 & echo $! > %[1]s; wait`, pidFile)
	text := strings.Replace(execService(script, "    max_attempts: 100\n"), "timeout: 100s", "timeout: 300ms", 1)
	r := run(t, service(t, text), "[orders] x\n")
	if r.status != 0 || !containsPayload(payloadsByKey(t, r.out)["done"], "again") {
		t.Fatalf("got status %d, %q:\n%s", r.status, r.out, r.err)
	}
	if !strings.Contains(r.err, "timed out after 300ms") {
		t.Errorf("the log does not mention the timeout:\n%s", r.err)
	}
	pid := programtest.AwaitPID(t, pidFile)
	waittest.Until(t, "the command's child is gone", func() bool { return !childproc.Alive(pid) })
}

// When startup fails, the error names the line, the field and the fix. The exit status is 3, and standard
// output is empty.
func TestStartupErrors(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ name, text, want string }{
		{
			"no destination for copies",
			"endpoints:\n  in: {transport: pipe, stdio: true}\nsubscriptions:\n  - {from: in, name: orders, forward: {to: in, name: x}, lossy: true}\n",
			"service.yaml:4:5: subscription orders of endpoint in: retry_to: there is no destination for copies",
		},
		{
			"dead letters loop back to the subscription",
			"endpoints:\n  in: {transport: pipe, stdio: true, settings: {loopback: true}}\nsubscriptions:\n" +
				"  - from: in\n    name: orders\n    forward: {to: in, name: x}\n    max_attempts: 2\n    dead_letter: {to: in, name: orders}\n",
			"service.yaml:8:5: subscription orders of endpoint in: dead_letter: ",
		},
		{
			"two errors",
			"endpoints:\n  in: {transport: pipe, stdio: true, settings: {loopback: maybe}}\n  away: {transport: nowhere}\nsubscriptions:\n" +
				"  - {from: in, name: orders, forward: {to: in, name: x}}\n",
			"service.yaml:3:10: endpoint away: transport: locate: not found: ",
		},
		{
			"command",
			"endpoints:\n  in: {transport: pipe, stdio: true}\nsubscriptions:\n  - {from: in, name: orders, exec: {command: [longshore-no-such-program]}}\n",
			"service.yaml:4:37: subscription orders of endpoint in: exec.command: find command longshore-no-such-program: executable file not found in $PATH; install it or use its full path",
		},
		{
			"subscription twice",
			"endpoints:\n  in: {transport: pipe, stdio: true, settings: {loopback: true}}\nsubscriptions:\n" +
				"  - {from: in, name: orders, forward: {to: in, name: x}}\n  - {from: in, name: orders, forward: {to: in, name: y}}\n",
			"service.yaml:5:16: subscription orders of endpoint in: name: declared twice on its endpoint; " +
				"to read it in two groups, copy its entry in endpoints under another name, and subscribe once on each endpoint; " +
				"to give each type of message its own handler, use the types field",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := run(t, service(t, tt.text), "[orders] x\n")
			if r.status != 3 || r.out != "" {
				t.Errorf("got status %d and output %q, want 3 and none", r.status, r.out)
			}
			if !strings.Contains(r.err, "longshore: the service cannot start\n") || !strings.Contains(r.err, tt.want) {
				t.Errorf("got:\n%s\nwant it to contain:\n%s", r.err, tt.want)
			}
		})
	}
}

// When a subscription is declared twice, the error recommends using two endpoints. This test checks that advice.
func TestTwoEndpointsReadOneTopicInTwoGroups(t *testing.T) {
	t.Parallel()
	endpoints := fmt.Sprintf(`
endpoints:
  pipe: {transport: pipe, stdio: true}
  first: {transport: file, settings: {path: %[1]q}}
  second: {transport: file, settings: {path: %[1]q}}
subscriptions:`, filepath.Join(t.TempDir(), "orders.ss"))
	writer := service(t, endpoints+`
  - {from: pipe, name: orders, retry: local, forward: {to: first, name: orders}}
`)
	if r := run(t, writer, "[orders] one\n"); r.status != 0 {
		t.Fatalf("got status %d:\n%s", r.status, r.err)
	}
	r := run(t, service(t, endpoints+`
  - {from: first, name: orders, options: {group: billing, replay: true}, forward: {to: pipe, name: billed}, lossy: true}
  - {from: second, name: orders, options: {group: shipping, replay: true}, forward: {to: pipe, name: shipped}, lossy: true}
`), "")
	if got := payloadsByKey(t, r.out); r.status != 0 || len(got["billed"]) != 1 || len(got["shipped"]) != 1 {
		t.Errorf("got status %d and %v, want one message from each group:\n%s", r.status, got, r.err)
	}
}

func TestEachMistakeIsReportedOnce(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ name, text, want string }{
		{
			"an option of a subscription",
			"endpoints:\n  in: {transport: pipe, stdio: true}\nsubscriptions:\n" +
				"  - {from: in, name: orders, retry_to: {to: in, name: orders}, options: {skip: -1}, forward: {to: in, name: x}}\n",
			"service.yaml:4:74: subscription orders of endpoint in: options.skip: is not a known field; remove it: no fields are allowed here\n",
		},
		{
			"no stdio",
			"endpoints:\n  in: {transport: pipe}\nsubscriptions:\n" +
				"  - {from: in, name: orders, retry_to: {to: in, name: orders}, forward: {to: in, name: x}}\n",
			"service.yaml:2:3: endpoint in: stdio: the transport needs the host's standard input and output; set stdio: true\n",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			file := service(t, tt.text)
			r := run(t, file, "[orders] x\n")
			_, reported, _ := strings.Cut(r.err, "longshore: the service cannot start\n")
			if got := strings.TrimPrefix(reported, filepath.Dir(file)+"/"); r.status != 3 || got != tt.want {
				t.Errorf("got status %d and:\n%s\nwant 3 and:\n%s", r.status, got, tt.want)
			}
		})
	}
}

func TestClosedStandardErrorDoesNotStopTheService(t *testing.T) {
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	read.Close()
	cmd := command(t, "run", service(t, forwardingService))
	cmd.Stdin = strings.NewReader("[orders] one\n[orders] two\n")
	cmd.Stderr = write
	out, err := cmd.Output()
	write.Close()
	if err != nil || len(payloadsByKey(t, string(out))["checked"]) != 2 {
		t.Errorf("got %q, %v; want both lines", out, err)
	}
}

func TestDestinationNameFromTheEnvironment(t *testing.T) {
	t.Parallel()
	text := strings.Replace(forwardingService, "name: checked", "name: \"${env:LONGSHORE_TEST_KEY}\"", 1)
	cmd := command(t, "run", service(t, text))
	cmd.Env = append(cmd.Env, "LONGSHORE_TEST_KEY=other")
	cmd.Stdin = strings.NewReader("[orders] one\n")
	r := finish(t, cmd)
	if diff := cmp.Diff(1, len(payloadsByKey(t, r.out)["other"])); diff != "" || r.status != 0 {
		t.Errorf("got status %d, %q:\n%s", r.status, r.out, r.err)
	}
}

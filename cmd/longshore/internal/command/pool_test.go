// SPDX-License-Identifier: Apache-2.0

//go:build unix

package command

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// prelude defines two shell functions: "next" reads a request, and "reply" answers it with the
// process ID.
const prelude = `next() { read -r line; }; reply() { echo "${line%%,*},\"payload\":$$}"; }; `

func pool(t *testing.T, script string) *Pool {
	t.Helper()
	c, _ := shell(t, prelude+script)
	p := &Pool{Command: c}
	t.Cleanup(p.Close)
	return p
}

func workerPID(t *testing.T, p *Pool) string {
	t.Helper()
	out, err := p.Run(t.Context(), input("x"))
	if err != nil {
		t.Error(err)
	}
	return string(out.Payload)
}

func TestWorkerIsReusedAndItsOtherOutputLogged(t *testing.T) {
	c, log := shell(t, prelude+`echo banner; while next; do echo "$line"; reply; reply; done; printf goodbye >&2`)
	p := &Pool{Command: c}
	if first, second := workerPID(t, p), workerPID(t, p); first != second {
		t.Errorf("got processes %s and %s, want one", first, second)
	}
	p.Close()
	if got := log.String(); !strings.Contains(got, "msg=banner") || !strings.Contains(got, "msg=goodbye") {
		t.Errorf("log:\n%s", got)
	}
}

func TestWorkersRunConcurrently(t *testing.T) {
	p := pool(t, `next; cd `+t.TempDir()+`; touch $$; until [ $(ls | wc -l) -eq 3 ]; do sleep 0.05; done; reply`)
	var wg sync.WaitGroup
	for range 3 {
		wg.Go(func() { workerPID(t, p) })
	}
	wg.Wait()
}

func TestWorkerThatExitsBetweenMessagesFailsNoMessage(t *testing.T) {
	p := pool(t, `next; reply`)
	if first, second := workerPID(t, p), workerPID(t, p); first == second {
		t.Errorf("got process %s twice", first)
	}
}

func TestFailedWorkerIsReplaced(t *testing.T) {
	p := pool(t, `while next; do case $line in *'"crash"'*) echo oops >&2; exit 3;; *'"hang"'*) sleep 600;; esac; reply; done`)
	for _, tt := range []struct {
		payload string
		timeout time.Duration
		want    string
	}{{"crash", waittest.Timeout, "exit status 3: oops"}, {"hang", 20 * time.Millisecond, "timed out after 20ms"}} {
		before := workerPID(t, p)
		p.Command.Timeout = tt.timeout
		if _, err := p.Run(t.Context(), input(tt.payload)); err == nil || errors.Is(err, ErrStart) || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("got %v, want %s", err, tt.want)
		}
		p.Command.Timeout = waittest.Timeout
		if workerPID(t, p) == before {
			t.Errorf("%s: the process was not replaced", tt.payload)
		}
	}
}

func TestWorkerThatNeverReadsALargeRequest(t *testing.T) {
	large := input(strings.Repeat("x", 1<<20))
	if _, err := pool(t, `exit 1`).Run(t.Context(), large); !errors.Is(err, ErrStart) {
		t.Errorf("got %v, want ErrStart", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := pool(t, `sleep 600`).Run(ctx, large); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want cancellation", err)
	}
}

func TestWorkerThatTimesOutBeforeReadingCannotStart(t *testing.T) {
	p := pool(t, `exec sleep 600`)
	p.Command.Timeout = 20 * time.Millisecond
	if _, err := p.Run(t.Context(), input("x")); !errors.Is(err, ErrStart) || !strings.Contains(err.Error(), "raise exec.timeout") {
		t.Errorf("got %v, want ErrStart with advice about the timeout", err)
	}
}

func TestCloseEndsAWorkersChildren(t *testing.T) {
	pidFile := filepath.Join(t.TempDir(), "pid")
	p := pool(t, `sleep 600 2>`+os.DevNull+` & echo $! >`+pidFile+`; while next; do reply; done`)
	workerPID(t, p)
	p.Close()
	awaitExit(t, pidFile)
}

func TestReplyIsFoundAfterProgressOutput(t *testing.T) {
	c, log := shell(t, prelude+`next; printf ...; reply`)
	p := &Pool{Command: c}
	pid := workerPID(t, p)
	p.Close()
	if pid == "" || !strings.Contains(log.String(), "msg=... ") {
		t.Errorf("got payload %q and log %q", pid, log)
	}
}

func TestErrorNamesTheLimitThatAReplyExceeds(t *testing.T) {
	if testing.Short() {
		t.Skip("needs messages of the largest size; make test runs it")
	}
	const repeat = `repeat() { dd if=/dev/zero bs=$1 count=$2 2>/dev/null | tr '\0' $3; }; next; printf %s "${line%%,*},\"payload\":"; `
	for script, want := range map[string]string{
		`dd if=/dev/zero bs=1048576 count=129`:       "exceeds the limit of 134217728 bytes",
		`repeat 10001 1 [; repeat 10001 1 ]; echo }`: "nesting limit of 10000",
		`printf '"'; repeat 1048577 64 x; echo '"}'`: "exceeds the payload limit of 67108864",
	} {
		if _, err := pool(t, repeat+script+"; next").Run(t.Context(), input("x")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestRequestEncoding(t *testing.T) {
	for value, want := range map[string]string{
		"":     `"headers":{"k":""},"payload":""}`,
		"é\n":  `"headers":{"k":"\u00e9\n"},"payload":"\u00e9\n"}`,
		"\\😀a": `"headers":{"k":"\\\ud83d\ude00a"},"payload":"\\\ud83d\ude00a"}`,
		"\xff": `"headers":{},"headers_base64":{"k":"/w=="},"payload_base64":"/w=="}`,
	} {
		in := input(value)
		in.Message.Headers = core.Headers{{Name: "k", Value: []byte("old")}, {Name: "K", Value: []byte(value)}}
		if got, want := string(encodeRequest("a", in)), `{"id":"a","name":"orders","attempt":2,"message_id":"m1",`+want+"\n"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestReplyDecoding(t *testing.T) {
	for line, want := range map[string]string{
		`{"id":"a"}`:                                                           "no payload",
		`{"id":"a","payload":null}`:                                            "no payload",
		`{"id":"a","payload":""}`:                                              "<>",
		`{"id":"a","payload":"\u00e9\n"}`:                                      "<é\n>",
		`{"id":"a","payload":[9007199254740993]}`:                              "<[9007199254740993]>",
		`{"id":"a","payload_base64":"/w=="}`:                                   "<\xff>",
		`{"id":"a","error":"\u001b[2J"}`:                                       `replied retry: \x1b[2J`,
		`{"id":"a","outcome":"nack"}`:                                          `unknown outcome "nack"`,
		`{"id":"a","outcom":"retry"}`:                                          `unknown field "outcom"`,
		`{"delay":"soon","id":"a"}`:                                            "invalid reply",
		`{"id":"a","payload":1,"payload_base64":"/w=="}`:                       "both",
		`{"id":"a","payload":"caf` + "\xe9\"}":                                 "not UTF-8",
		`{"id":"a","headers":[],"headers_base64":[ ],"error":[],"payload":[]}`: "<[]>",
		`{"id":"a","message_id":"order-7"}`:                                    "no payload",
		`{"id":"a","headers":null,"error":false,"delay":null,"outcome":null}`:  "no payload",
		`{"id":"a","headers":{"a":1.50,"b":true}}`:                             `no payload a="1.50" b="true"`,
		`{"id":"a","headers":["a: 1"]}`:                                        "headers must be an object",
		`{"id":"a","headers":{"a":["1"]}}`:                                     "a header's value must be",
		`{"id":"a","error":{}}`:                                                "replied retry: {}",
		`{"id":"a","error":{"code":7},"outcome":"dead_letter"}`:                `replied dead_letter: {"code":7}`,
		`{"id":"a","outcome":"ack","delay":"1h"}`:                              "an ack cannot have a delay",
		`{"id":"a","outcome":"ack","delay":"0s","payload":"x"}`:                "<x>",
		`{"id":"a","delay":5}`:                                                 `delay must be a string with a unit`,
		`{"id":"a","headers":{"b":null,"a":""},"headers_base64":{"c":"/w=="}}`: `no payload a="" b removed c="\xff"`,
	} {
		got := "no payload"
		out, err := decodeReply([]byte(line))
		if err != nil {
			got = err.Error()
		} else if out.Payload != nil {
			got = "<" + string(out.Payload) + ">"
		}
		for _, h := range out.Headers {
			if h.Value == nil {
				got += " " + h.Name + " removed"
			} else {
				got += " " + h.String()
			}
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

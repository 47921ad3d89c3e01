// SPDX-License-Identifier: Apache-2.0

//go:build unix

package service

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/telemetry"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func TestHandlersGetTheAttemptsSpanAndReturnHeaders(t *testing.T) {
	const trace, producer = "0123456789abcdef0123456789abcdef", "00-0123456789abcdef0123456789abcdef-0123456789abcdef-01"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/csv")
		w.Header().Set("Longshore-Header-Region", "eu")
		fmt.Fprint(w, r.Header.Get("Traceparent"), " ", r.Header.Get("Baggage"))
	}))
	defer server.Close()
	for name, fields := range map[string]string{
		"HTTP":    fmt.Sprintf("http: {url: %q}", server.URL),
		"command": shellHandler(`printf 'content-type: text/csv\nregion: eu' >&3; echo $TRACEPARENT $BAGGAGE`, ""),
		"persistent": workerHandler(`*) trace=${line#*'"trace":'}; ` +
			`reply ',"headers":{"content-type":"text/csv","region":"eu"},"payload":'"${trace%%\}*}}";;`),
	} {
		t.Run(name, func(t *testing.T) {
			spans := tracetest.NewSpanRecorder()
			tracer := telemetry.NewTracer(sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans)), telemetry.ContinueTraces())
			s := startTracedHandler(t, tracer, hosttest.Group(), fields)
			s.broker.Deliver("in", hosttest.Text("x").With("Content-Type", "a/b").With("traceparent", producer).With("baggage", "a=1"))
			s.Wait()
			out, span := s.broker.Published("out")[0], spans.Ended()[0].SpanContext().SpanID().String()
			if got := string(out.Payload); !strings.Contains(got, trace+"-"+span) || !strings.Contains(got, "a=1") {
				t.Errorf("the handler saw %s, want span %s and the baggage", got, span)
			}
			if got := out.Headers.Without("baggage", "traceparent").String(); got != (core.Headers{
				{Name: "content-type", Value: []byte("text/csv")}, {Name: "region", Value: []byte("eu")},
			}).String() {
				t.Errorf("forwarded with %s", got)
			}
		})
	}
}

func TestHandlersGetTheMessageID(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, r.Header.Get("Longshore-Message-Id"))
	}))
	defer server.Close()
	for name, fields := range map[string]string{
		"HTTP":       fmt.Sprintf("http: {url: %q}", server.URL),
		"command":    shellHandler(`printf %s "$LONGSHORE_MESSAGE_ID"`, ""),
		"persistent": workerHandler(`*) id=${line#*'"message_id":'}; reply ',"payload":'"${id%%,*}";;`),
	} {
		t.Run(name, func(t *testing.T) {
			s := startHandler(t, hosttest.Group(), fields, "x")
			s.broker.Deliver("in", hosttest.Text("x").With(core.IDHeader, "order-7"))
			s.Wait()
			s.wantPublished(t, "out", core.Message{Payload: []byte("x")}.ID(), "order-7")
		})
	}
}

func shellHandler(script, more string) string {
	return fmt.Sprintf("exec: {command: [sh, -c, %q], timeout: 2m, %s}", script, more)
}

func workerHandler(cases string) string {
	return shellHandler(`reply() { echo "${line%%,*}$1}"; }; while read -r line; do case ${line#*,} in `+cases+` esac; done`, "persistent: true")
}

func TestHandlersChooseTheRetryDelay(t *testing.T) {
	for fields, want := range map[string]time.Duration{
		fmt.Sprintf("http: {url: %q}", statusServer(t, "600")):  time.Hour,
		fmt.Sprintf("http: {url: %q}", statusServer(t, "7200")): 2 * time.Hour,
		workerHandler(`*) reply ',"delay":"10m"';;`):            10 * time.Minute,
		// This snooze exceeds its limit, so it becomes a retry with the snooze's delay.
		fmt.Sprintf("snooze: {delay: 1s, total: 1m}, http: {url: %q, on_status: {429: snooze}}", statusServer(t, "600")): 10 * time.Minute,
	} {
		s := startHandler(t, withNativeRetries(hosttest.Lease()), "max_attempts: 2, backoff: {delays: [1h], jitter: 0}, "+fields, "429")
		if v := s.broker.WaitVerdicts(t, "in", 1)[0]; v.Delay != want {
			t.Errorf("%s: got %v, want a delay of %v", fields, v, want)
		}
	}
}

func TestPersistentCommandOutcomes(t *testing.T) {
	s := startHandler(t, hosttest.Group(), "max_attempts: 2, "+workerHandler(`
		*:2,*) reply ',"payload":"retried"';;
		*silent*) reply;;
		*drop*) reply ',"outcome":"drop"';;
		*dead*) reply ',"outcome":"dead_letter"';;
		*fail*) reply ',"error":"no"';;
		*crash*) exit 65;;
		*snooze*) if [ "$seen" ]; then reply ',"payload":"snoozed"'; else seen=1; reply ',"outcome":"snooze","delay":"1ms"'; fi;;`),
		"silent", "drop", "dead", "fail", "crash", "snooze")
	s.Wait()
	s.wantPublished(t, "out", "retried", "retried", "snoozed")
	s.wantPublished(t, "dead", "dead")
}

func TestBadInputStatusDeadLettersWithoutARetry(t *testing.T) {
	const script = `[ "$LONGSHORE_ATTEMPT" = 1 ] && exit 65; cat`
	for onExit, dead := range map[string][]string{"": {"x"}, "on_exit: {65: drop}": nil} {
		s := startHandler(t, hosttest.Group(), "max_attempts: 2, "+shellHandler(script, onExit), "x")
		s.Wait()
		s.wantPublished(t, "out")
		s.wantPublished(t, "dead", dead...)
	}
}

func TestStoredDeadLetterKeepsTheEndOfTheCommandsOutput(t *testing.T) {
	for _, status := range []string{"1", "65"} { // an explicit retry, and an error rule
		path := filepath.Join(t.TempDir(), "journal.db")
		f := load(t, "endpoints: {e: {transport: file}}\n"+
			"subscriptions: [{from: e, name: in, max_attempts: 1, "+shellHandler("echo first >&2; echo last >&2; exit "+status, "")+"}]")
		b, j := hosttest.NewBroker(hosttest.WaitLimit(time.Minute)), servicetest.OpenJournal(t, path)
		h, _ := Build(f, Options{Logger: slog.New(slog.DiscardHandler), Host: []host.Option{b.Replace(), host.WithJournal(j)}})
		s := handlerService{hosttest.Start(t, h, b), b, h}
		s.deliver("x")
		s.Wait()
		admin, err := journal.OpenAdmin(path)
		if err != nil {
			t.Fatal(err)
		}
		l, err := admin.DeadLetter(t.Context(), "1")
		admin.Close()
		if err != nil || l.Stack != "first\nlast" || !strings.HasSuffix(l.Error, ": last") {
			t.Errorf("status %s: got the error %q and the stack %q (%v), want the output in both", status, l.Error, l.Stack, err)
		}
	}
}

func TestPublishedDeadLetterHasNoOutputOfItsHandler(t *testing.T) {
	const secret = "hunter2"
	const trace = "set -x; : Bearer " + secret + "; "
	for name, tt := range map[string]struct{ handler, reason string }{
		"retried command":      {shellHandler(trace+"exec false "+secret, ""), "sh: exit status 1"},
		"rejecting command":    {shellHandler(trace+"exit 65", ""), "sh: exit status 65"},
		"invalid header":       {shellHandler("echo "+secret+" >&3", ""), "invalid line in $LONGSHORE_OUTPUT_HEADERS"},
		"crashed worker":       {workerHandler("*) echo " + secret + " >&2; exit 3;;"), "sh: exit status 3"},
		"invalid reply":        {workerHandler(`*) reply ',"outcome":"` + secret + `"';;`), "invalid reply"},
		"worker's own error":   {workerHandler("*) echo " + secret + ` >&2; reply ',"error":"no stock"';;`), "retry: no stock"},
		"HTTP error page":      {httpHandler(t, http.StatusBadRequest, secret), "HTTP 400"},
		"retried HTTP failure": {httpHandler(t, http.StatusBadGateway, secret), "HTTP 502"},
	} {
		t.Run(name, func(t *testing.T) {
			s := startHandler(t, hosttest.Group(), "max_attempts: 1, "+tt.handler, "x")
			headers := s.broker.WaitPublished(t, "dead", 1)[0].Headers
			for _, h := range headers {
				if strings.Contains(string(h.Value), secret) {
					t.Errorf("%s has the secret: %s", h.Name, h.Value)
				}
			}
			if got := headers.Value(core.ReasonHeader); !strings.HasSuffix(got, tt.reason) {
				t.Errorf("got the reason %q, want it to end with %q", got, tt.reason)
			}
		})
	}
}

func TestSplitLinesForwardsZeroOrMoreMessages(t *testing.T) {
	s := startHandler(t, hosttest.Group(), shellHandler("cat", "split_lines: true"), "", "a\n", "b\r\n\nc")
	s.Wait()
	s.wantPublished(t, "out", "a", "b", "c")
	s.wantPublished(t, "dead")
}

func TestFatalCommandFailuresUseUpNoMessages(t *testing.T) {
	script := filetest.Temp(t, "handler.sh", "cat\r\n")
	for want, fields := range map[string]string{
		"CRLF":        fmt.Sprintf("exec: {command: [sh, %q]}", script),
		"ImportError": shellHandler("echo ImportError >&2; exit 1", "persistent: true"),
		`\x1b[2J`:     shellHandler(`printf '\033[2J' >&2; exit 1`, "on_exit: {1: fail_fast}"),
	} {
		s := startHandler(t, hosttest.Group(), "max_attempts: 3, "+fields, slices.Repeat([]string{"x"}, 20)...)
		if err := s.Ended(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %q, want %s", err, want)
		}
		s.wantNothingSettled(t)
	}
}

func TestWorkerThatCannotRestartUsesUpNoMessages(t *testing.T) {
	t.Chdir(t.TempDir())
	worker := shellHandler(`[ -e down ] && exit 1; read -r line; echo "${line%%,*},\"payload\":\"ok\"}"`, "persistent: true")
	s := startHandler(t, hosttest.Group(), "max_attempts: 1, "+worker, "x")
	s.Wait()
	filetest.Write(t, "down", "")
	s.broker.Deliver("in", hosttest.Text("x"))
	waittest.Until(t, "the problem is reported", func() bool { return s.host.Health().Endpoints[0].Subscriptions[0].Problem == "handler_down" })
	os.Remove("down")
	s.Wait()
	s.wantPublished(t, "out", "ok", "ok")
	s.wantPublished(t, "dead")
}

func TestCommandKilledOutsideShutdownFails(t *testing.T) {
	t.Parallel()
	s := startHandler(t, hosttest.Group(), shellHandler("kill $$", ""), "x")
	s.Wait()
	s.wantPublished(t, "dead", "x")
}

func TestHandlerStoppedWithTheServiceDoesNotFailItsMessage(t *testing.T) {
	// Each handler creates the file "begun", and dies once the file "stop" exists.
	const wait = `touch begun; until [ -e stop ]; do sleep 0.02; done; `
	exists := func(name string) func() bool {
		return func() bool { _, err := os.Stat(name); return err == nil }
	}
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		os.WriteFile("begun", nil, 0o600)
		waittest.Within(waittest.Timeout, exists("stop"))
		panic(http.ErrAbortHandler)
	}))
	defer server.Close()
	snoozing := func(script string) string {
		return "snooze: {delay: 1ms}, " + shellHandler("[ -e snoozed ] || { touch snoozed; exit 69; }; "+script, "")
	}
	for _, tt := range []struct {
		name, fields string
		source       core.Capabilities
		out          []string
	}{
		{"SIGTERM", shellHandler(wait+"kill $$", ""), hosttest.Group(), nil},
		{"status 143", shellHandler(wait+"exit 143", ""), hosttest.Group(), nil},
		{"snoozed earlier", snoozing(wait + "kill $$"), hosttest.Group(), nil},
		{"snoozed earlier, no redelivery", snoozing("[ -e stop ] && exec cat; " + wait + "kill $$"), hosttest.Stream(), []string{"x"}},
		{"failed rerun", "max_attempts: 1, " + shellHandler("echo >>runs; [ $(wc -l <runs) -gt 2 ] && exec cat; "+wait+"kill $$", ""), hosttest.Stream(), nil},
		{"persistent", workerHandler("*) " + wait + "exit 0;;"), hosttest.Group(), nil},
		{"HTTP", fmt.Sprintf("http: {url: %q}", server.URL), hosttest.Group(), nil},
		{"no redelivery", shellHandler("[ -e stop ] && exec cat; "+wait+"kill $$", ""), hosttest.Stream(), []string{"x"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			s := startHandler(t, tt.source, tt.fields, "x")
			waittest.Until(t, "the handler runs", exists("begun"))
			go func() {
				waittest.Within(waittest.Timeout, func() bool {
					return s.host.Health().Endpoints[0].Subscriptions[0].State == host.SubscriptionStopped
				})
				os.WriteFile("stop", nil, 0o600)
			}()
			if err := s.Stop(); err != nil {
				t.Fatal(err)
			}
			s.wantPublished(t, "out", tt.out...)
			if tt.name == "failed rerun" {
				s.wantPublished(t, "dead", "x")
			} else if tt.out == nil {
				s.wantNothingSettled(t)
			}
		})
	}
}

func TestCRLFScriptIsReportedAtStartup(t *testing.T) {
	t.Chdir(t.TempDir())
	filetest.Write(t, "handler.sh", "cat\r\n")
	var log strings.Builder
	f := load(t, "endpoints: {e: {transport: file}}\nsubscriptions: [{from: e, name: in, exec: {command: [sh, handler.sh]}}]")
	_, found := Build(f, Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if len(found) > 0 || !strings.Contains(log.String(), `WARN msg="handler.sh: the script has CRLF`) {
		t.Errorf("got findings %v and log %q, want only a warning", found, log.String())
	}
}

func TestOneWarningListsTheFailuresThatDiscard(t *testing.T) {
	const prefix = "there is no dead-letter destination, so these failures discard a message: "
	const both = "; add dead_letter and max_attempts, or give these failures the outcome drop"
	for fields, want := range map[string]string{
		"http: {url: 'http://localhost'}":                                      prefix + "HTTP 4xx" + both,
		"http: {url: 'http://localhost'}, max_attempts: 3":                     prefix + "HTTP 4xx, a failed last attempt; add dead_letter",
		"http: {url: 'http://localhost', on_status: {4xx: drop}}":              "",
		"http: {url: 'http://localhost'}, dead_letter: {to: e, name: dead}":    "",
		"exec: {command: [cat], on_exit: {1: give_up}}":                        prefix + "exit status 1, exit status 65, exit status 70" + both,
		"exec: {command: [cat], on_exit: {65: drop, 70: drop}}":                "",
		"exec: {command: [cat], persistent: true}, max_elapsed: 1h, floor: 1s": prefix + "reply dead_letter, a failed last attempt; add dead_letter",
	} {
		b := hosttest.NewBroker()
		b.Source("in", hosttest.Group())
		f := load(t, "endpoints: {e: {transport: file}}\nsubscriptions: [{from: e, name: in, lossy: true, backoff: {delays: [1s]}, "+fields+"}]")
		h, _ := Build(f, Options{Logger: slog.New(slog.DiscardHandler), Host: []host.Option{b.Replace()}})
		tables, err := h.Explain(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, fd := range RewordTables(tables)[0].Findings {
			if fd.Option == "dead_letter" {
				got += fd.Message + "; " + fd.Fix
			}
		}
		if got != want {
			t.Errorf("%s:\ngot  %q\nwant %q", fields, got, want)
		}
	}
}

func (s handlerService) wantNothingSettled(t *testing.T) {
	t.Helper()
	s.wantPublished(t, "dead")
	for _, v := range s.broker.Verdicts("in") {
		if v.Kind != core.VerdictRelease { // a release returns the message without using up an attempt
			t.Errorf("got verdict %v, want the message unsettled", v)
		}
	}
}

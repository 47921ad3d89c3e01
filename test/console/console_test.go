// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package console

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/scheduletest"
)

const serviceFile = `journal: {path: journal.db}
endpoints:
  in: {transport: pipe, stdio: true, settings: {loopback: true}}
subscriptions:
  - from: in
    name: orders
    forward: {to: in, name: shipped}
  - from: in
    name: payments
    forward: {to: in, name: shipped}
    by_key: customer
    keep_order: {hold_on_dead_letter: true}
    dead_letter: {store: true}
    max_attempts: 3
  - from: in
    name: invoices
    exec: {command: [grep, EUR], trim_newline: true}
    forward: {to: in, name: shipped}
    dead_letter: {store: true}
    max_attempts: 1
`

const (
	fullToken = "full-access-0123456"
	readToken = "read-only-0123456"
)

const markup = "<img src=x onerror=alert()>"

// TestConsoleInABrowser runs browser.mjs against a real service, then checks the effects of the script's clicks.
func TestConsoleInABrowser(t *testing.T) {
	dir := t.TempDir()
	must(t, programtest.BuildInto(dir, "./cmd/longshore", "./plugins/pipe/longshore-transport-pipe"))
	must(t, os.WriteFile(filepath.Join(dir, "service.yaml"), []byte(serviceFile), 0o600))
	want := seed(t, filepath.Join(dir, "journal.db"))
	// The scheduled messages were stored under another transport. Clear that record, or the service would report a change.
	must(t, exec.Command(filepath.Join(dir, "longshore"), "queue", "forget", filepath.Join(dir, "journal.db"), "--endpoint", "in").Run())

	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	defer cancel()
	link, logLine, stop := startService(ctx, t, dir)
	defer stop()
	runBrowser(ctx, t, "browser.mjs", link, readToken, logLine, startProxy(t, link))

	want = append(want, `{"invoice":7,"currency":"EUR"}`)
	got := regexp.MustCompile(`\{.*\}`).FindAllString(decodeEnvelopes(stop()), -1)
	slices.Sort(got)
	slices.Sort(want)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("published messages (-want +got):\n%s", diff)
	}
}

// runBrowser runs the tests of a script against the console at link.
func runBrowser(ctx context.Context, t *testing.T, script, link string, args ...string) {
	install := exec.Command("../../tools/web.sh")
	install.Stderr = t.Output()
	modules, err := install.Output()
	must(t, err)
	for _, file := range []string{script, "page.mjs"} {
		_, err = os.Stat(file) // so that an edit invalidates the test cache
		must(t, err)
	}
	browser := exec.CommandContext(ctx, "node", append([]string{script, link, findChromium(t)}, args...)...)
	browser.Env = append(os.Environ(), "NODE_PATH="+strings.TrimSpace(string(modules)))
	browser.Stdout, browser.Stderr = t.Output(), t.Output()
	must(t, browser.Run())
}

// decodeEnvelopes decodes the base64 envelopes in which the pipe transport prints messages with headers.
func decodeEnvelopes(output string) string {
	return regexp.MustCompile(`rs1:\S+`).ReplaceAllStringFunc(output, func(envelope string) string {
		decoded, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(envelope, "rs1:"))
		return string(decoded)
	})
}

// seed stores 10,000 dead letters of three kinds, two retries and two scheduled messages. It
// returns the payloads that the browser script should cause to be published.
func seed(t *testing.T, path string) (released []string) {
	letters := make([]dlq.Letter, 10_000)
	for i := range letters {
		payload, failure := fmt.Sprintf(`{"order":%d}`, i), fmt.Sprintf("unknown address for order %d", i)
		switch {
		case i%10 < 3:
			failure = fmt.Sprintf("cannot parse %s in order %d", markup, i)
		case i%10 < 5:
			failure = fmt.Sprintf("warehouse timed out for order %d", i)
			released = append(released, payload)
		}
		letters[i] = dlq.Letter{
			Endpoint: "in", Subscription: "orders", Time: time.Now(), Error: failure,
			Message: core.Message{Name: "orders", Payload: []byte(payload)},
		}
	}
	letters[0].History = []dlq.Attempt{{Number: 1, Time: time.Now(), Error: "first " + markup}}
	letters[0].Message.Payload = []byte(markup + "\u202e")
	letters[0].Message.Headers = core.Headers{{Name: "note", Value: []byte(markup)}, {Name: "Authorization", Value: []byte("hunter2")}}
	letters[1].Message.Payload = bytes.Repeat([]byte{0xff, 'A'}, 1<<20)
	letters[1].Message.Headers = core.Headers{{Name: "lines", Value: []byte("a\r\nb")}, {Name: "token", Value: []byte("hunter2")}}
	letters[10].Message.Payload = []byte("a\r\nb")
	letters[11].Message.Payload = []byte("a\r\nb\n")
	letters[2].Message.Payload = []byte(`{"id":9007199254740993}`)
	letters[20].Message.Payload = []byte("\x00\x00\x01\x86\xa1" + `{"name":"Zoë"}`)
	letters[20].Message.Headers = core.Headers{{Name: "partition-key", Value: []byte("customer-7")}}
	letters[20].Type, letters[20].Origin = markup, "partition 3, offset 42"
	letters[21].Message = core.Message{Headers: core.Headers{{Name: core.NullHeader, Value: []byte("true")}}}

	const waiting = `{"waiting":true}`
	retry := host.JournalEntry{Due: time.Now().Add(time.Hour), Copy: host.Copy{
		Endpoint: "in", Subscription: "orders",
		To: core.Destination{Endpoint: "in", Name: "shipped"}, Message: core.Message{Name: "shipped", Payload: []byte(waiting)},
	}}
	unwanted := retry
	unwanted.Copy.Message.Payload = []byte(`{"unwanted":true}`)
	j, err := journal.Open(path)
	must(t, err)
	defer j.Close()
	_, err = j.Write(t.Context(), host.JournalBatch{DeadLetters: letters, Add: []host.JournalEntry{retry, unwanted}})
	must(t, err)
	const reminder = `{"reminder":true}`
	scheduletest.Add(t, j, retry.Copy.To, map[string]string{markup + "/../a,b?&#%2F" + strings.Repeat("x", 200): reminder, "timeout-7": `{"timeout":7}`})
	return append(append(released, waiting, reminder), seedHeldKeys(t, j)...)
}

// seedHeldKeys blocks one key with a retry and one with a dead letter, and returns the waiting payloads.
func seedHeldKeys(t *testing.T, j *journal.Journal) (payloads []string) {
	letter := dlq.Letter{Endpoint: "in", Subscription: "payments", Time: time.Now(), Error: "card declined"}
	batch := localretry.Batch{DeadLetters: []localretry.DeadLetter{{Letter: letter, HoldKey: "\xff\x00"}}}
	for i, key := range []string{markup + "?&#", markup + "?&#", markup + "?&#", "\xff\x00"} {
		payloads = append(payloads, fmt.Sprintf(`{"payment":%d}`, i))
		batch.Add = append(batch.Add, localretry.Entry{
			Endpoint: "in", Subscription: "payments", OrderKey: key, Due: time.Now(),
			Message: core.Message{Name: "payments", Payload: []byte(payloads[i])},
		})
	}
	first := &batch.Add[0]
	first.Due, first.Attempts, first.History = time.Now().Add(time.Hour), 1, []dlq.Attempt{{Number: 1, Error: "bank is busy"}}
	must(t, j.WriteLocal(t.Context(), batch))
	return payloads
}

// startService starts the service, and returns its console link and the log line of a failed message.
// The returned function shuts the service down and returns its output.
func startService(ctx context.Context, t *testing.T, dir string) (link, logLine string, stop func() string) {
	var out strings.Builder
	cmd := exec.CommandContext(ctx, filepath.Join(dir, "longshore"), "run", "service.yaml", "--admin", "127.0.0.1:0")
	cmd.Dir, cmd.Stdout, cmd.Env = dir, &out, append(os.Environ(), "LONGSHORE_ADMIN_TOKEN="+fullToken, "LONGSHORE_PLUGIN_DIR=")
	cmd.Env = append(cmd.Env, "LONGSHORE_ADMIN_READ_TOKEN="+readToken)
	stdin, err := cmd.StdinPipe() // keeps the subscription open
	must(t, err)
	stderr, err := cmd.StderrPipe()
	must(t, err)
	must(t, cmd.Start())
	log := bufio.NewReader(io.TeeReader(stderr, t.Output()))
	for found := false; !found; {
		line, err := log.ReadString('\n')
		must(t, err)
		link, found = strings.CutPrefix(strings.TrimSpace(line), "Console: ")
	}
	_, err = fmt.Fprintln(stdin, `[invoices] {"invoice":7,"currency":"???"}`)
	must(t, err)
	for !strings.Contains(logLine, "L-CAP-DL") {
		logLine, err = log.ReadString('\n')
		must(t, err)
	}
	var logging sync.WaitGroup
	logging.Go(func() { io.Copy(io.Discard, log) })
	return link + "#token=" + fullToken, logLine, sync.OnceValue(func() string {
		cmd.Process.Signal(os.Interrupt)
		logging.Wait()
		if err := cmd.Wait(); err != nil {
			t.Errorf("service: %v", err)
		}
		return out.String()
	})
}

// startProxy serves the console behind Basic authentication, and returns its URL with the password.
func startProxy(t *testing.T, link string) string {
	target, err := url.Parse(link)
	must(t, err)
	forward := httputil.NewSingleHostReverseProxy(target)
	forward.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError) // do not log the requests that the browser cancels
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != "ada" || password != "secret" {
			w.Header().Set("WWW-Authenticate", `Basic realm="proxy"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	return "http://ada:secret@" + proxy.Listener.Addr().String() + "/"
}

func findChromium(t *testing.T) string {
	for _, name := range []string{os.Getenv("CHROMIUM"), "chromium", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Fatal("Chromium not found: run make needs, or set CHROMIUM to its path")
	return ""
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

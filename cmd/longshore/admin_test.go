// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/creack/pty"

	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

const adminService = `endpoints:
  in: {transport: pipe, stdio: true, settings: {loopback: true}}
subscriptions:
  - from: in
    name: orders
    exec: {command: [sh, -c, 'printf "token=[$LONGSHORE_ADMIN_TOKEN$LONGSHORE_ADMIN_READ_TOKEN]"']}
    forward: {to: in, name: shipped}
    lossy: true
`

// adminToken is the token of the services that the tests start.
const adminToken = "a-token-from-the-environment"

var consoleLink = regexp.MustCompile(`(http://127\.0\.0\.1:\d+/)(?:#token=(\w+))?["\r\n]`)

// startAdmin starts cmd and waits until it is ready. A cleanup function checks that it shuts down cleanly.
func startAdmin(t *testing.T, cmd *exec.Cmd) (url, token string, output *logtest.Log) {
	t.Helper()
	output = new(logtest.Log)
	cmd.Stdout, cmd.Stderr = output, output
	url, token = startAdminLoggingTo(t, cmd, output)
	return url, token, output
}

// startAdminLoggingTo is startAdmin for a command whose standard error already reaches output.
func startAdminLoggingTo(t *testing.T, cmd *exec.Cmd, output *logtest.Log) (url, token string) {
	t.Helper()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Signal(os.Interrupt)
		if err := cmd.Wait(); err != nil || t.Failed() {
			t.Errorf("exit: %v\n%s", err, output)
		}
	})
	var m []string
	waittest.Until(t, "the link is printed", func() bool { m = consoleLink.FindStringSubmatch(output.String()); return m != nil })
	awaitResponse(t, m[1]+"readyz", "", `"ready":true`)
	return m[1], m[2]
}

func awaitResponse(t *testing.T, url, token, want string) {
	t.Helper()
	r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	r.Header.Set("Authorization", "Bearer "+token)
	waittest.Until(t, url+" shows "+want, func() bool {
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		return strings.Contains(string(body), want)
	})
}

func TestStatusOfARunningService(t *testing.T) {
	t.Setenv("LONGSHORE_ADMIN_TOKEN", "")
	cmd := command(t, "run", service(t, adminService), "--stay-up", "--admin", "127.0.0.1:0", "--log-level", "error")
	cmd.Stdin = strings.NewReader("[orders] 1\n")
	const token = adminToken
	cmd.Env = append(cmd.Env, "LONGSHORE_ADMIN_TOKEN="+token)
	url, _, _ := startAdmin(t, cmd)
	awaitResponse(t, url+"api/v1/status", token, `"acked":1`)
	awaitResponse(t, url+"api/v1/endpoints", token, `"option":"max_attempts"`) // warnings use the service file's field names
	awaitResponse(t, url+"metrics", "", "messaging_client_consumed_messages_total")

	out := expect(t, 0, "Ready\n", "status", url+"#token="+token)
	if !regexp.MustCompile(`orders +in +[a-z ]+1 +1 +0 +0 +0 +0\n`).MatchString(out) {
		t.Errorf("got no row with one acked message:\n%s", out)
	}
	expect(t, 0, `"acked": 1`, "status", "-o", "json", url+"#token="+token)
	expect(t, 0, "Ready\nFor details", "status", strings.TrimPrefix(url, "http://"))
	expect(t, 1, "wrong bearer token", "status", url+"#token=stale")

	proxy := basicProxy(t, url)
	expect(t, 0, "SUBSCRIPTION", "status", "http://ada:secret@"+proxy+"#token="+token)
	expect(t, 1, "a proxy refused the login", "status", proxy+"#token="+token)
}

// basicProxy returns the address of a reverse proxy that requires Basic authentication as "ada:secret".
func basicProxy(t *testing.T, target string) string {
	forward := httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme = "http"
		r.Out.URL.Host = strings.Trim(strings.TrimPrefix(target, "http:"), "/")
	}}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != "ada" || password != "secret" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	return proxy.Listener.Addr().String()
}

func TestConfiguredAdminTokenStaysSecret(t *testing.T) {
	const token = adminToken
	t.Setenv("LONGSHORE_ADMIN_TOKEN", token)
	t.Setenv("LONGSHORE_ADMIN_READ_TOKEN", token+"-to-read")
	cmd := command(t, "run", service(t, adminService), "--stay-up", "--admin", "127.0.0.1:0", "--log-format", "json")
	cmd.Stdin = strings.NewReader("[orders] 1\n")
	url, _, output := startAdmin(t, cmd)
	output.Await(t, "token=[]")
	expect(t, 0, "SUBSCRIPTION", "status", url)
	t.Setenv("LONGSHORE_ADMIN_TOKEN", "")
	expect(t, 0, "SUBSCRIPTION", "status", url)
	if first, _, _ := strings.Cut(output.String(), "\n"); !json.Valid([]byte(first)) || strings.Contains(output.String(), token) {
		t.Error("want a JSON log without the token")
	}
}

func TestNoAdminTokenIsGeneratedForALog(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ readToken, format, wantLog, wantAPI string }{
		"no token":              {"", "text", "set LONGSHORE_ADMIN_TOKEN", "the API is disabled"},
		"read-only token":       {adminToken, "text", "Console: ", `"ready":true`},
		"read-only token, JSON": {adminToken, "json", "serving the console", `"ready":true`},
	} {
		t.Run(name, func(t *testing.T) {
			cmd := command(t, "run", service(t, adminService), "--stay-up", "--admin", "127.0.0.1:0", "--log-format", tt.format)
			cmd.Env = append(cmd.Env, "LONGSHORE_ADMIN_TOKEN=", "LONGSHORE_ADMIN_READ_TOKEN="+tt.readToken)
			url, token, output := startAdmin(t, cmd)
			if token != "" {
				t.Fatal("the log has a token")
			}
			output.Await(t, tt.wantLog)
			awaitResponse(t, url+"api/v1/status", tt.readToken, tt.wantAPI)
		})
	}
}

func TestGeneratedAdminTokenIsPrintedToATerminal(t *testing.T) {
	t.Parallel()
	screen, terminal, err := pty.Open()
	if err != nil {
		t.Fatal(err)
	}
	output := new(logtest.Log)
	var copying sync.WaitGroup
	copying.Go(func() { io.Copy(output, screen) })
	t.Cleanup(func() {
		terminal.Close()
		screen.Close()
		copying.Wait()
	})
	cmd := command(t, "run", service(t, adminService), "--stay-up", "--admin", "127.0.0.1:0", "--log-level", "error")
	cmd.Env = append(cmd.Env, "LONGSHORE_ADMIN_TOKEN=")
	cmd.Stderr = terminal
	url, token := startAdminLoggingTo(t, cmd, output)
	expect(t, 0, "SUBSCRIPTION", "status", url+"#token="+token)
}

func TestAdminErrorsNameTheFix(t *testing.T) {
	t.Setenv("LONGSHORE_ADMIN_TOKEN", "")
	mux := http.NewServeMux()
	mux.HandleFunc("/readyz", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
		io.WriteString(w, `{"state":"serving","problems":[{"headline":"panic: \u001b[2J"}]}`)
	})
	mux.HandleFunc("/api/v1/status", func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"state":"serving","ready":true,"outbox":10000,"replicas":[{"name":"a\t\u001b[2J","self":true}]}`)
	})
	mux.HandleFunc("/slow/", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	other := httptest.NewServer(mux)
	defer other.Close()
	expect(t, 1, "Not ready, with 1 problem\n\nWarning: panic: \\x1b[2J\n", "status", other.URL)
	expect(t, 0, `a\t\x1b[2J (this one)`, "status", other.URL+"#token=any")
	expect(t, 0, "Outbox: 10000 or more waiting", "status", other.URL+"#token=any")
	expect(t, 1, "is not from longshore", "status", other.URL+"/elsewhere")
	expect(t, 1, "running with --admin", "status", other.URL+"/slow", "--timeout", "10ms")
	expect(t, 2, "invalid ADDRESS", "status", "service.yaml")

	file := service(t, adminService)
	expect(t, 2, "such as 127.0.0.1:9090", "run", file, "--admin", "9090")
	expect(t, 2, "needs --admin", "run", file, "--admin-host", "ops.test")
	expect(t, 2, "--admin-redact needs --admin", "run", file, "--admin-redact", "errors")
	expect(t, 2, `cannot redact ""`, "run", file, "--admin", "127.0.0.1:0", "--admin-redact=")
	expect(t, 3, "pass another address", "run", file, "--admin", other.Listener.Addr().String())
}

func TestStatusShowsStallsOfAReadyService(t *testing.T) {
	t.Parallel()
	stalled := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"state":"serving","ready":true,"problems":[{"headline":"stalled for 2 min"}],
			"stalls":[{"waits_for":"destination","endpoint":"nats","destination":"dead","since":"2026-01-02T03:04:05Z"}],
			"endpoints":[{"name":"nats","subscriptions":[{"name":"orders"},{"name":"audit","backlog":0}]}]}`)
	}))
	defer stalled.Close()
	for _, want := range []string{"Ready, with 1 problem\n\nWarning: stalled for 2 min\n", "2026-01-02T03:04:05Z  destination  nats      -             dead\n", "orders        nats      unknown"} {
		expect(t, 0, want, "status", stalled.URL+"#token=any")
	}
}

func TestDemoConsoleHasLiveTraffic(t *testing.T) {
	t.Parallel()
	cmd := command(t, "demo", "--console")
	cmd.Env = append(cmd.Env, "LONGSHORE_ADMIN_TOKEN=")
	url, token, _ := startAdmin(t, cmd)
	awaitResponse(t, url+"api/v1/dead-letters/groups", token, "unknown address")
}

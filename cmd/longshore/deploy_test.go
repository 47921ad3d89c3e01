// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	mochi "github.com/mochi-mqtt/server/v2"
	"github.com/mochi-mqtt/server/v2/hooks/auth"
	"github.com/mochi-mqtt/server/v2/listeners"

	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// fileService is a service file that needs no standard input. Run it in a temporary directory.
const fileService = `defaults: {lossy: true}
endpoints:
  in: {transport: file, settings: {path: in.ss}}
subscriptions:
  - {from: in, name: orders, options: {group: g}, exec: [cat]}
`

// excerpt matches pattern against whole lines of a repository file, and returns the first capture group.
func excerpt(t *testing.T, file, pattern string) string {
	t.Helper()
	text, err := os.ReadFile("../../" + file)
	m := regexp.MustCompile(`(?m)^` + pattern + `$`).FindSubmatch(text)
	if m == nil {
		t.Fatalf("%s does not match %s: %v", file, pattern, err)
	}
	return string(m[1])
}

func unitSetting(t *testing.T, name string) string {
	t.Helper()
	return excerpt(t, "deploy/longshore.service", name+`=(.*)`)
}

// unitCommand returns the systemd unit's ExecStart command, changed to run the service file text on a free port.
func unitCommand(t *testing.T, text string) *exec.Cmd {
	t.Helper()
	args := strings.Fields(strings.Replace(unitSetting(t, "ExecStart"), ":9090", ":0", 1))
	args[slices.Index(args, "/etc/longshore/service.yaml")] = service(t, text)
	cmd := command(t, args[1:]...)
	cmd.Dir = t.TempDir()
	return cmd
}

// unitRestarts reports whether systemd would restart the exited process under Restart=on-failure.
func unitRestarts(t *testing.T, state *os.ProcessState) bool {
	t.Helper()
	if status := state.Sys().(syscall.WaitStatus); status.Signaled() {
		return !slices.Contains([]syscall.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM, syscall.SIGPIPE}, status.Signal())
	}
	prevented := strings.Fields(unitSetting(t, "RestartPreventExitStatus"))
	return !state.Success() && !slices.Contains(prevented, strconv.Itoa(state.ExitCode()))
}

func TestUnitNeverGivesUp(t *testing.T) {
	for name, want := range map[string]string{"Restart": "on-failure", "StartLimitIntervalSec": "0", "OOMPolicy": "continue"} {
		if got := unitSetting(t, name); got != want {
			t.Errorf("got %s=%s, want %s", name, got, want)
		}
	}
}

func TestUnitRestartsUnlessTheFileMustBeEdited(t *testing.T) {
	t.Parallel()
	edit := func(old, text string) string { return strings.Replace(fileService, old, text, 1) }
	address := "127.0.0.1:" + strconv.Itoa(freeport.Hold(t)) // never dialed, because startup fails earlier
	broker := func(settings string) string {
		return "endpoints: {in: {transport: mqtt, settings: {url: 'mqtts://" + address + "', client_id: a, session_expiry: 1h, username: u, " + settings + "}}}\n" +
			"subscriptions: [{from: in, name: orders, exec: [cat], lossy: true}]"
	}
	post := func(field string) string { return edit("exec: [cat]", "http: {url: 'https://"+address+"', "+field+"}") }
	for _, tt := range []struct {
		name, text, wantError string
		restarts              bool
		usualStatus           int
	}{
		{"syntax", fileService + "]", "fix the YAML", false, 2},
		{"unknown field", fileService + "jornal: {}", "unknown field", false, 2},
		{"undeclared secret", "secrets: {}\n" + edit("in.ss", "'${secret:a}'"), "unknown secret", false, 2},
		{"unknown option", edit("group", "gruop"), "gruop", false, 3},
		{"invalid name", edit("orders", "a b"), "not a valid stream key", false, 3},
		{"secret", "secrets: {a: absent}\n" + edit("in.ss", "'${secret:a}'"), "no such file", true, 2},
		{"empty secret", "secrets: {a: /dev/null}\n" + edit("in.ss", "'${secret:a}'"), "is empty", true, 2},
		{"variable", edit("in.ss", "'${env:LONGSHORE_TEST_UNSET}'"), "is not set", true, 2},
		{"password file", broker("password_file: absent"), "no such file", true, 3},
		{"broker CA", broker("tls_ca: absent"), "no such file", true, 3},
		{"handler token", post("token_file: absent"), "no such file", true, 3},
		{"handler CA", post("tls_ca: absent"), "no such file", true, 3},
		{"plugin", edit("transport: file", "transport: absent"), "longshore-transport-absent", true, 3},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			cmd := unitCommand(t, tt.text)
			r := finish(t, cmd)
			if got := unitRestarts(t, cmd.ProcessState); got != tt.restarts || !strings.Contains(r.err, tt.wantError) {
				t.Errorf("got status %d, restart %t; want restart %t and %q:\n%s", r.status, got, tt.restarts, tt.wantError, r.err)
			}
			if !tt.restarts {
				r = run(t, service(t, tt.text), "")
			}
			if r.status != tt.usualStatus {
				t.Errorf("got the usual status %d, want %d", r.status, tt.usualStatus)
			}
		})
	}
}

func TestUnitRestartsACrashedHost(t *testing.T) {
	t.Parallel()
	// After SIGSEGV the Go runtime exits with 2, as it does after a panic or a failed
	// allocation. The kernel's OOM killer sends SIGKILL.
	for signal, status := range map[syscall.Signal]int{syscall.SIGSEGV: 2, syscall.SIGKILL: -1, syscall.SIGTERM: 0} {
		t.Run(signal.String(), func(t *testing.T) {
			t.Parallel()
			cmd, errs := unitCommand(t, fileService), new(logtest.Log)
			cmd.Stderr, cmd.Env = errs, append(cmd.Env, "GOTRACEBACK=")
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			errs.Await(t, "host is ready")
			cmd.Process.Signal(signal)
			cmd.Wait()
			if got := unitRestarts(t, cmd.ProcessState); got != (status != 0) || cmd.ProcessState.ExitCode() != status {
				t.Errorf("got %v, restart %t; want status %d:\n%s", cmd.ProcessState, got, status, errs)
			}
		})
	}
}

func TestUnitOutlivesAKilledPlugin(t *testing.T) {
	t.Parallel()
	url, _, output := startAdmin(t, unitCommand(t, fileService))
	output.Await(t, "host is ready")
	pid, _ := strconv.Atoi(pids.FindStringSubmatch(output.String())[1])
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	waittest.Until(t, "the plugin is started again", func() bool { return len(pids.FindAllString(output.String(), -1)) == 2 })
	awaitResponse(t, url+"readyz", "", `"ready":true`)
}

func TestImageStaysHealthyDuringABrokerOutage(t *testing.T) {
	t.Parallel()
	var check []string
	if err := json.Unmarshal([]byte(excerpt(t, "deploy/Dockerfile", `HEALTHCHECK .*CMD (.*)`)), &check); err != nil {
		t.Fatal(err)
	}
	listener := listeners.NewTCP(listeners.Config{Address: "127.0.0.1:" + strconv.Itoa(freeport.Hold(t))})
	broker := mochi.New(&mochi.Options{Logger: slog.New(slog.DiscardHandler)})
	if err := errors.Join(broker.AddHook(new(auth.AllowHook), nil), broker.AddListener(listener), broker.Serve()); err != nil {
		t.Fatal(err)
	}
	stop := sync.OnceValue(broker.Close)
	defer stop()
	url, _, _ := startAdmin(t, unitCommand(t, "endpoints: {in: {transport: mqtt, settings: {url: 'mqtt://"+listener.Address()+"', clean_start: true}}}\n"+
		"subscriptions: [{from: in, name: orders, exec: [cat], lossy: true}]"))
	stop()
	awaitResponse(t, url+"readyz", "", `"ready":false`)
	check[slices.Index(check, "127.0.0.1:9090")] = url
	expect(t, 0, "The host is serving", check[1:]...)

	stopped := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"state":"stopped"}`, http.StatusInternalServerError)
	}))
	defer stopped.Close()
	expect(t, 1, "the service has stopped", "status", "--live", stopped.URL)
}

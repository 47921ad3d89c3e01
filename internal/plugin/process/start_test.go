// SPDX-License-Identifier: Apache-2.0

package process

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/internal/base/childproc"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/internal/testkit/testplugin/control"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/handshake"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

func TestStartServesAndEnds(t *testing.T) {
	root := tempdir.ForPlugins(t)
	o := optionsForMode(t, "")
	o.EndTimeout = time.Hour
	p := start(t, o)
	if left := runDirsIn(t, root); len(left) > 0 {
		t.Errorf("on disk while it runs: %v", left)
	}
	if got := p.Description().GetName(); got != "test" {
		t.Errorf("name: got %q", got)
	}
	pid := p.PID()
	end(t.Context(), t, p)
	if alive(pid) {
		t.Error("the process is still running")
	}
	if exit := p.Exit(); exit.Code != 0 || exit.Signal != nil {
		t.Errorf("exit: %v", exit)
	}
}

// Each case is a plugin that fails between exec and Describe. None may leave a process or file behind.
func TestStartFails(t *testing.T) {
	tests := []struct {
		name   string
		mode   string
		stage  Stage
		reason string
		output string
		waits  bool // the plugin hangs, so Start fails only when it times out
	}{
		{"a long line before the handshake", "flood", StageHandshake, "before its handshake", strings.Repeat("x", 200), true},
		{"no handshake", "garbage", StageHandshake, "before its handshake", strings.Repeat("no handshake ", 16)[:200], true},
		{"exit before the handshake", "exit", StageHandshake, "the plugin exited with status 3 before its handshake", "no license file", false},
		{"exit after the handshake", "gone", StageConnect, "", "", false},
		{"silent", "silent", StageHandshake, "before its handshake", "", true},
		{"stdout closed", "closes-stdout", StageHandshake, "closed its stdout", "", false},
		{"another protocol version", "version", StageHandshake, "version 99 of the plugin protocol", "", false},
		{"another go-plugin", "core", StageHandshake, "version 7 of go-plugin", "", false},
		{"another protocol", "netrpc", StageHandshake, `"netrpc"`, "", false},
		{"another network", "tcp", StageHandshake, reasonTCP, "", false},
		{"an address that others can reach", "outside", StageHandshake, reasonOutside, "", false},
		{"unresponsive after the handshake", "mute", StageConnect, "before it accepted the connection", "", true},
		{"another transport", "other-name", StageDescribe, `transport "other"`, "", false},
		{"panic in Describe", "panics", StageDescribe, "", "", false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			root := tempdir.ForPlugins(t)
			// Simulate the start timeout as soon as the plugin hangs, instead of waiting for it.
			ctx, cancel := context.WithCancelCause(t.Context())
			defer cancel(nil)
			exited := watchPlugins(t, func() {
				if tt.waits {
					cancel(errStartTimeout)
				}
			})
			t.Setenv(control.EnvArg, tempdir.Short(t))
			o := optionsForMode(t, tt.mode)
			o.Endpoint = "in"
			_, err := Start(ctx, 1, o)
			var start *StartError
			if !errors.As(err, &start) {
				t.Fatalf("got %v, want a StartError", err)
			}
			if timedOut := errors.Is(err, os.ErrDeadlineExceeded); timedOut != tt.waits {
				t.Errorf("got %v; want a timeout: %v", err, tt.waits)
			}
			if start.Stage != tt.stage && tt.mode != "gone" { // in mode "gone", the exit races with connecting, so the stage varies
				t.Errorf("stage: got %s, want %s", start.Stage, tt.stage)
			}
			if !strings.Contains(start.Reason, tt.reason) {
				t.Errorf("reason: got %q, want %q in it", start.Reason, tt.reason)
			}
			if start.Path != o.Path || start.Endpoint != "in" || start.Name != "test" {
				t.Errorf("got %+v", start)
			}
			if tt.output != "" && start.Output != tt.output {
				t.Errorf("output: got %q, want %q", start.Output, tt.output)
			}
			if left := runDirsIn(t, root); len(left) > 0 {
				t.Errorf("left behind: %v", left)
			}
			exited()
		})
	}
}

// watchPlugins runs a control server that calls onHang when a plugin begins to
// hang. The returned function checks that plugins ran and that all have exited.
func watchPlugins(t *testing.T, onHang func()) (exited func()) {
	t.Helper()
	s, err := control.Listen(filepath.Join(tempdir.Short(t), "control"), func(step string) bool {
		if step == "hang" {
			onHang()
		}
		return false
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	t.Setenv(control.EnvControl, s.Address)
	return func() {
		t.Helper()
		if pids := s.PIDs(); len(pids) == 0 || slices.ContainsFunc(pids, alive) {
			t.Errorf("plugins %v: want at least one, and none alive", pids)
		}
	}
}

func TestStartTimesOut(t *testing.T) {
	o := optionsForMode(t, "silent")
	o.StartTimeout = 50 * time.Millisecond
	_, err := Start(t.Context(), 1, o)
	if !errors.Is(err, os.ErrDeadlineExceeded) || !strings.Contains(err.Error(), "short of CPU or memory") {
		t.Errorf("got %v, want a timeout with advice that needs no Go option", err)
	}
}

func TestStartTimeoutIsExactWhileTheHostRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ctx, cancel := withActiveTimeout(t.Context(), defaultStartTimeout, errStartTimeout)
		defer cancel()
		<-ctx.Done()
		if took := time.Since(began); took != 10*time.Second || !errors.Is(context.Cause(ctx), errStartTimeout) {
			t.Errorf("got %v after %v, want a timeout after 10s", context.Cause(ctx), took)
		}
	})
}

// Stray output of a plugin is logged as a warning.
func TestNoiseIsAWarning(t *testing.T) {
	tests := []struct {
		name, mode string
		want       []string
	}{
		{"before the handshake", "noise", []string{"Welcome to the banner library"}},
		{"while it serves", "noise-after", []string{"printed by fmt", "printed to stderr", "written to descriptor 1"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			o := optionsForMode(t, tt.mode)
			var log logtest.Log
			o.Logger = log.Logger()
			p := start(t, o)
			configure(t, p)
			end(t.Context(), t, p)
			for _, want := range tt.want {
				if len(log.Lines("level=WARN", want)) == 0 {
					t.Errorf("no warning with %q in:\n%s", want, log.String())
				}
			}
		})
	}
}

func configure(t *testing.T, p *Process) {
	t.Helper()
	_, err := p.Link().Configure(t.Context(), &transportpb.ConfigureRequest{
		Endpoint: "in", Generation: p.Generation(), Settings: []byte("{}"), Stdio: p.options.Stdio != nil,
	})
	if err != nil {
		t.Fatal(err)
	}
}

// Plugins need not use the SDK. "bare" serves only the transport service. "chatty" uses go-plugin directly,
// so the host must read its stdout.
func TestPluginsWithoutTheSDKWork(t *testing.T) {
	for _, name := range modesWithoutTheSDK() {
		t.Run(name, func(t *testing.T) {
			p := start(t, optionsForMode(t, name))
			done := make(chan struct{})
			go func() {
				defer close(done)
				configure(t, p)
			}()
			waittest.Receive(t, done)
			end(t.Context(), t, p)
		})
	}
}

// The host notices a plugin's exit even if a grandchild keeps its pipes open. The grandchild is killed too,
// unless it has started a new session ("runaway") or, on Windows, was started before pluginapi.Serve.
func TestGrandchildHoldsThePipes(t *testing.T) {
	for _, name := range []string{"parent", "grandchild", "runaway"} {
		for _, how := range []string{"stop", "kill -9"} {
			t.Run(name+" "+how, func(t *testing.T) {
				file := filepath.Join(tempdir.Short(t), "pid")
				t.Setenv(control.EnvArg, file)
				p := start(t, optionsForMode(t, name))
				if name == "parent" {
					configure(t, p)
				}
				child := programtest.AwaitPID(t, file)
				t.Cleanup(func() {
					_ = programtest.Kill(child)
					waittest.Until(t, "the grandchild is gone", func() bool { return !alive(child) })
				})

				// The grandchild would hold the pipes for ten minutes.
				if how == "kill -9" {
					if err := programtest.Kill(p.PID()); err != nil {
						t.Fatal(err)
					}
					waittest.Receive(t, p.Done())
				}
				end(t.Context(), t, p)
				if name == "parent" || name == "grandchild" && runtime.GOOS != "windows" {
					waittest.Until(t, "the grandchild is gone", func() bool { return !alive(child) })
				}
			})
		}
	}
}

func TestCancelEndsStartup(t *testing.T) {
	for _, name := range []string{"silent", "mute"} {
		t.Run(name, func(t *testing.T) {
			root := tempdir.ForPlugins(t)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			exited := watchPlugins(t, cancel)
			o := optionsForMode(t, name)
			o.StartTimeout = time.Hour
			_, err := Start(ctx, 1, o)
			var start *StartError
			if !errors.As(err, &start) || !strings.Contains(start.Reason, "startup was canceled") {
				t.Errorf("got %v", err)
			}
			if left := runDirsIn(t, root); len(left) > 0 {
				t.Errorf("left behind: %v", left)
			}
			exited()
		})
	}
}

func TestRefusedConfigurationLeavesNothing(t *testing.T) {
	root := tempdir.ForPlugins(t)
	p := start(t, optionsForMode(t, "refuses"))
	r, err := p.Link().Configure(t.Context(), &transportpb.ConfigureRequest{Settings: []byte("{}")})
	if err != nil {
		t.Fatal(err)
	}
	if got := r.GetFault().GetDiagnostics(); len(got) != 1 || got[0].GetPath() != "url" {
		t.Fatalf("got %v", r)
	}
	end(t.Context(), t, p)
	if alive(p.PID()) {
		t.Error("the process is still running")
	}
	if left := runDirsIn(t, root); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

// End returns even if the process is suspended or the transport ignores its context.
func TestEndStopsAnUnresponsivePlugin(t *testing.T) {
	t.Run("stopped", func(t *testing.T) {
		o := optionsForMode(t, "")
		o.EndTimeout = 200 * time.Millisecond
		p := start(t, o)
		suspend(t, p.PID())
		end(t.Context(), t, p)
		if p.Exit().Signal != syscall.SIGKILL {
			t.Errorf("exit: %v", p.Exit())
		}
	})
	t.Run("impatient", func(t *testing.T) {
		o := optionsForMode(t, "")
		o.EndTimeout = time.Hour
		p := start(t, o)
		suspend(t, p.PID())
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		end(ctx, t, p)
	})
	t.Run("deaf", func(t *testing.T) {
		o := optionsForMode(t, "deaf")
		o.EndTimeout = time.Hour
		p := start(t, o)
		configure(t, p)
		if _, err := p.Link().Connect(t.Context(), &transportpb.ConnectRequest{}); err != nil {
			t.Fatal(err)
		}
		end(t.Context(), t, p)
		if p.Exit().Signal != nil {
			t.Errorf("the plugin did not exit by itself: %v", p.Exit())
		}
	})
}

// Messages may exceed gRPC's default limit of 4 MiB in both directions, up to frame.MaxPayload.
func TestLargeMessages(t *testing.T) {
	o := optionsForMode(t, "large")
	o.Path = noRacePluginPath(t)
	p := start(t, o)
	configure(t, p)
	if _, err := p.Link().Connect(t.Context(), &transportpb.ConnectRequest{}); err != nil {
		t.Fatal(err)
	}
	const size = frame.MaxPayload - 100
	r, err := p.Link().Request(t.Context(), &transportpb.RequestRequest{
		Outgoing: &transportpb.Outgoing{Id: 1, Name: "echo", Payload: make([]byte, size)}, Timeout: int64(waittest.Timeout),
	})
	if err != nil {
		t.Fatalf("%d bytes: %v", size, err)
	}
	if got := len(r.GetReply().GetPayload()); got != size {
		t.Errorf("got %d bytes, want %d", got, size)
	}
}

// BenchmarkStart measures starting a plugin, up to its Describe response, and ending it.
func BenchmarkStart(b *testing.B) {
	o := Options{Name: "test", Path: pluginPath()}
	for b.Loop() {
		p, err := Start(b.Context(), 1, o)
		if err != nil {
			b.Fatal(err)
		}
		if err := p.End(b.Context()); err != nil {
			b.Fatal(err)
		}
	}
}

// A plugin inherits only allow-listed variables, those in Options.Env, and the handshake variables.
// Secrets and proxy settings are not passed on.
func TestEnvironment(t *testing.T) {
	file := filepath.Join(tempdir.Short(t), "env")
	t.Setenv(control.EnvArg, file)
	t.Setenv("SECRET", "x")
	t.Setenv("all_proxy", "socks5://127.0.0.1:0")
	t.Setenv("LANG", "broken")
	t.Setenv("PASSED_ON", "yes")
	t.Setenv("CLOUD_REGION", "north")
	t.Setenv("GOMEMLIMIT", "1GiB")
	t.Setenv("GOMAXPROCS", "2")
	t.Setenv("GODEBUG", "netdns=go")
	t.Setenv(handshake.CookieKey, "not the cookie")
	o := optionsForMode(t, "environment")
	o.Env = append(o.Env, "PASSED_ON", "CLOUD_*", "*", "SEC", "NOT_SET", handshake.CookieKey)
	configure(t, start(t, o))
	text := filetest.Text(t, file)
	got := map[string]string{}
	for line := range strings.SplitSeq(text, "\n") {
		name, value, _ := strings.Cut(line, "=")
		name = childproc.EnvKey(name)
		if _, twice := got[name]; twice {
			t.Errorf("%s is there twice", name)
		}
		got[name] = value
	}
	want := map[string]string{
		"GOMEMLIMIT": "1GiB", "GOMAXPROCS": "2", "GODEBUG": "netdns=go", "CLOUD_REGION": "north",
		"LANG": "broken", "PASSED_ON": "yes", "PATH": os.Getenv("PATH"), handshake.CookieKey: handshake.CookieValue,
	}
	for name, value := range want {
		if got[name] != value {
			t.Errorf("%s: got %q, want %q", name, got[name], value)
		}
	}
	for _, name := range []string{"SECRET", "all_proxy", "NOT_SET", envBin, handshake.EnvStdio} {
		if value, ok := got[childproc.EnvKey(name)]; ok {
			t.Errorf("%s=%s is passed on", name, value)
		}
	}
}

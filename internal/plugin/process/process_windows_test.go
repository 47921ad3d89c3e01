// SPDX-License-Identifier: Apache-2.0

package process

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http/httptest"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/windows"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/testplugin/control"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/internal/wire/handshake"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

func TestOnlyTheHostsCertificateCanCallAPlugin(t *testing.T) {
	p := start(t, optionsForMode(t, ""))
	address, err := p.backend.(*spawnedBackend).client.Start() // returns the address of the running plugin
	if err != nil {
		t.Fatal(err)
	}
	other := httptest.NewTLSServer(nil)
	defer other.Close()
	presenting := func(c *tls.Certificate) credentials.TransportCredentials {
		return credentials.NewTLS(&tls.Config{
			InsecureSkipVerify:   true, //nolint:gosec // only the plugin may refuse the connection
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return c, nil },
		})
	}
	for name, c := range map[string]credentials.TransportCredentials{
		"no TLS":              insecure.NewCredentials(),
		"no certificate":      presenting(new(tls.Certificate)),
		"another certificate": presenting(&other.TLS.Certificates[0]),
	} {
		conn, err := grpc.NewClient("passthrough:///"+address.String(), append(link.DialOptions(), grpc.WithTransportCredentials(c))...)
		if err != nil {
			t.Fatal(err)
		}
		_, err = link.NewClient(conn).Describe(t.Context(), &transportpb.DescribeRequest{})
		if _, lost := errors.AsType[*link.LostError](err); !lost {
			t.Errorf("%s: got %v, want a refused connection", name, err)
		}
		_ = conn.Close()
	}
	configure(t, p)
}

func TestVariablesAreInheritedInAnyLetterCase(t *testing.T) {
	file := filepath.Join(t.TempDir(), "env")
	t.Setenv(control.EnvArg, file)
	want := []string{"systemroot=" + os.Getenv("SystemRoot"), "Temp=" + t.TempDir(), "tmp=" + t.TempDir(), "UserProfile=C:\\me", "AppData=C:\\me\\data", "PathExt=.EXE", "Cloud_Region=north", "listed=yes"}
	for _, entry := range want {
		name, value, _ := strings.Cut(entry, "=")
		t.Setenv(name, value)
		_ = os.Unsetenv(name) // setting an existing variable keeps its spelling
		t.Setenv(name, value)
	}
	o := optionsForMode(t, "environment")
	o.Env = append(o.Env, "cLOUD_*", "LISTED")
	configure(t, start(t, o))
	got := strings.Split(filetest.Text(t, file), "\n")
	for _, entry := range want {
		if !slices.ContainsFunc(got, func(e string) bool { return strings.EqualFold(e, entry) }) {
			t.Errorf("%s is missing from %q", entry, got)
		}
	}
}

func TestHostShutsDownBeforeItsPlugins(t *testing.T) {
	const initial, higher = 0x280, 0x3f0
	var level, flags uint32
	for chosen, want := range map[uint32]uint32{initial: hostShutdownLevel, higher: higher} {
		if err := windows.SetProcessShutdownParameters(chosen, 0); err != nil {
			t.Fatal(err)
		}
		start(t, optionsForMode(t, ""))
		if err := windows.GetProcessShutdownParameters(&level, &flags); err != nil || level != want {
			t.Errorf("from the level %#x: got %#x and %v, want %#x", chosen, level, err, want)
		}
	}
}

// Conn.Close is where a transport flushes.
func TestPluginOfAKilledHostFlushesAndThenEndsWithItsChild(t *testing.T) {
	file := filepath.Join(t.TempDir(), "pid")
	t.Setenv(control.EnvArg, file)
	h := startHost(t, hostSetup{mode: "parent", hold: func(step string) bool { return step == "Close" }})
	h.next("flow")
	child := programtest.AwaitPID(t, file)
	if !alive(child) {
		t.Fatal("the plugin's child has exited")
	}
	h.signal(syscall.SIGKILL)
	h.waitAtStep().Resume()
	h.waitGone()
	waittest.Until(t, "the plugin's child is gone", func() bool { return !alive(child) })
}

func TestPluginRemovesTheRunDirOfAHostThatIsKilledDuringStartup(t *testing.T) {
	t.Parallel()
	h := startHost(t, hostSetup{hold: func(step string) bool { return step == "exec" }})
	paused := h.waitAtStep()
	h.signal(syscall.SIGKILL)
	waittest.Receive(t, h.waited)
	paused.Resume()
	h.waitGone()
}

func TestKilledAndHungPluginsAreRestarted(t *testing.T) {
	t.Parallel()
	h := startHost(t, hostSetup{})
	if err := programtest.Kill(h.next("up").PID); err != nil {
		t.Fatal(err)
	}
	if got := h.next("down").Text; !strings.Contains(got, "exited with status 1") {
		t.Errorf("got %q, want the status of a killed process", got)
	}
	hung := h.next("up").PID
	suspend(t, hung)
	if got := h.next("down").Text; !strings.Contains(got, "missing its heartbeats") {
		t.Errorf("got %q, want a hung plugin", got)
	}
	if up := h.next("up"); up.Generation != 3 {
		t.Errorf("got generation %d, want 3", up.Generation)
	}
	h.next("flow")
}

// A plugin that reads the host's console shares that console, and so its events.
func TestPluginOnTheHostsConsoleSurvivesCtrlC(t *testing.T) {
	programtest.InOwnConsole(t, func(pressCtrlC func()) {
		console, err := os.OpenFile("CONIN$", os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer console.Close()
		_, out := pipe(t)
		o := optionsForMode(t, "echo")
		o.Stdio, o.EndTimeout = &Stdio{In: console, Out: out}, time.Hour
		p := start(t, o)
		caught := make(chan os.Signal, 1)
		signal.Notify(caught, os.Interrupt)
		pressCtrlC()
		waittest.Receive(t, caught)
		configure(t, p)
		end(t.Context(), t, p)
		if exit := p.Exit(); exit != (Exit{}) {
			t.Errorf("the plugin %v, want status 0", exit)
		}
	})
}

func TestClosedStreamIsNotPassedToAPlugin(t *testing.T) {
	in, out := pipe(t)
	_ = in.Close()
	o := optionsForMode(t, "echo")
	o.Stdio = &Stdio{In: in, Out: out}
	if _, err := Start(t.Context(), 1, o); !errors.Is(err, os.ErrClosed) {
		t.Errorf("got %v, want os.ErrClosed", err)
	}
}

func TestListenIsRefused(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, pluginPath(), "--listen").CombinedOutput()
	if err == nil || !strings.Contains(string(out), "on Windows") {
		t.Errorf("got %v and %q, want a refusal", err, out)
	}
}

func TestPluginPathMayOmitTheSuffix(t *testing.T) {
	if got, err := Locate("test", strings.TrimSuffix(pluginPath(), ".exe")); err != nil || got != pluginPath() {
		t.Errorf("got %q, %v, want %q", got, err, pluginPath())
	}
}

func TestFileThatIsNoProgramIsExplained(t *testing.T) {
	o := optionsForMode(t, "")
	o.Path = write(t, handshake.FileName("test"), 0o755, []byte("hello\n"))
	if _, err := Start(t.Context(), 1, o); err == nil || !strings.Contains(err.Error(), "not a Windows program") {
		t.Errorf("got %v", err)
	}
}

func TestVerifiedProgramCannotBeReplacedAndStillRuns(t *testing.T) {
	o := optionsForMode(t, "")
	o.Path = write(t, handshake.FileName("test"), 0o755, binary(t))
	var err error
	if o.Checksum, err = Checksum(o.Path); err != nil {
		t.Fatal(err)
	}
	program, problem := openProgram(o.Path, o.Checksum)
	if problem != nil {
		t.Fatal(problem)
	}
	defer program.close()
	if os.Rename(write(t, "other", 0o755, nil), o.Path) == nil {
		t.Fatal("the file was replaced after its check")
	}
	configure(t, start(t, o))
}

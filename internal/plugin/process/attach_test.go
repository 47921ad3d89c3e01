// SPDX-License-Identifier: Apache-2.0

package process

import (
	"bufio"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/internal/testkit/testplugin/control"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/internal/wire/handshake"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// startManually starts the test plugin with --listen, as a developer would. It returns the value from the
// export command that the plugin prints.
func startManually(t *testing.T, args ...string) (cmd *exec.Cmd, line string) {
	t.Helper()
	cmd = exec.Command(pluginPath(), append([]string{"--listen"}, args...)...)
	cmd.Env = append(os.Environ(), "TMPDIR="+tempdir.Short(t))
	stderr, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	output := bufio.NewScanner(stderr)
	for output.Scan() {
		if line, ok := strings.CutPrefix(output.Text(), "export "+handshake.EnvReattach+"="); ok {
			go func() {
				for output.Scan() {
				}
			}()
			return cmd, line
		}
	}
	t.Fatal("the plugin printed no address")
	return nil, ""
}

// The host connects to a manually started plugin, sends it no heartbeats and never kills it, so several
// hosts can use it in turn.
func TestReattach(t *testing.T) {
	cmd, line := startManually(t)
	t.Setenv(handshake.EnvReattach, "nothing=/x,"+line)
	for n := uint64(1); n <= 2; n++ {
		o := optionsForMode(t, "")
		p, err := Start(t.Context(), n, o)
		if err != nil {
			t.Fatal(err)
		}
		if every, _, _ := p.Heartbeats(); every != 0 || p.PID() != 0 {
			t.Errorf("heartbeats %v, pid %d", every, p.PID())
		}
		configure(t, p)
		if _, err := p.Link().Connect(t.Context(), &transportpb.ConnectRequest{}); err != nil {
			t.Fatal(err)
		}
		if n == 1 {
			p.Kill()
			<-p.Done()
		}
		end(t.Context(), t, p)
		if !alive(cmd.Process.Pid) {
			t.Fatal("the plugin was killed")
		}
	}

	// When the plugin process exits, its generation ends.
	p, err := Start(t.Context(), 3, optionsForMode(t, ""))
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	waittest.Receive(t, p.Done())
	end(t.Context(), t, p)
	if err := cmd.Wait(); err != nil {
		t.Errorf("the plugin ended with %v", err)
	}
	_, path, _ := strings.Cut(line, "=")
	if _, err := os.Stat(filepath.Dir(path)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s is left", filepath.Dir(path))
	}
}

func TestReattachAddressPrefersTheEndpointToTheTransport(t *testing.T) {
	tests := []struct {
		env, name, endpoint string
		want                string
		ok                  bool
	}{
		{"", "mqtt", "in", "", false},
		{"mqtt=/a", "mqtt", "in", "/a", true},
		{"mqtt=/a", "mqtt", "", "/a", true},
		{"mqtt=/a, in=/b", "mqtt", "in", "/b", true},
		{"zmq=/a", "mqtt", "in", "", false},
		{"mqtt", "mqtt", "in", "", false},
		{"=/a", "mqtt", "", "", false},
	}
	for _, tt := range tests {
		t.Run(tt.env, func(t *testing.T) {
			t.Setenv(handshake.EnvReattach, tt.env)
			got, ok := reattachAddress(Options{Name: tt.name, Endpoint: tt.endpoint})
			if got != tt.want || ok != tt.ok {
				t.Errorf("got %q, %v", got, ok)
			}
		})
	}
}

func TestReattachRefusesUnusableAddresses(t *testing.T) {
	gone := filepath.Join(tempdir.Short(t), "socket")
	for _, address := range []string{"relative", "unix:relative", gone, ""} {
		t.Setenv(handshake.EnvReattach, "test="+address)
		_, err := Start(t.Context(), 1, optionsForMode(t, ""))
		var start *StartError
		if !errors.As(err, &start) || !strings.Contains(err.Error(), handshake.EnvReattach) {
			t.Errorf("%q: got %v", address, err)
		}
	}
}

// Only loopback addresses are allowed, because the link is not encrypted. dialTarget parses without dialing.
func TestReattachAddressMustBeLoopback(t *testing.T) {
	for address, want := range map[string]bool{"192.0.2.1:80": false, "example.org:80": false, "localhost:80": true, "[::1]:80": true} {
		if _, err := dialTarget(address); (err == nil) != want {
			t.Errorf("%s: got %v; want it accepted: %v", address, err, want)
		}
	}
}

func TestPluginRunWithoutAHostPrintsUsageOrItsDescription(t *testing.T) {
	tests := []struct {
		name string
		args []string
		code int
		out  string
		err  string
	}{
		{"nothing", nil, 1, "", "is a transport plugin of longshore"},
		{"describe", []string{"--describe"}, 0, `"name": "test"`, ""},
		{"unknown", []string{"--help"}, 1, "", "--listen"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
			defer cancel()
			cmd := exec.CommandContext(ctx, pluginPath(), tt.args...)
			var out, stderr strings.Builder
			cmd.Stdout, cmd.Stderr = &out, &stderr
			cmd.Env = []string{control.EnvMode + "="}
			_ = cmd.Run()
			if got := cmd.ProcessState.ExitCode(); got != tt.code || !strings.Contains(out.String(), tt.out) || !strings.Contains(stderr.String(), tt.err) {
				t.Errorf("status %d\n%s\n%s", got, out.String(), stderr.String())
			}
			if strings.Count(stderr.String(), "\n") > 1 {
				t.Error("more than one line")
			}
		})
	}
}

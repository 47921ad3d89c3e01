// SPDX-License-Identifier: Apache-2.0

//go:build unix

package process

import (
	"bufio"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/tempdir"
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

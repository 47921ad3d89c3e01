// SPDX-License-Identifier: Apache-2.0

//go:build unix

package process

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// alive reports whether a process is running. A zombie is not.
func alive(pid int) bool {
	s := state(pid)
	return s != "" && s != "Z" && s != "X"
}

// state returns a process's state: S, R, T (stopped), Z (zombie), or "" if it does not
// exist.
func state(pid int) string {
	if runtime.GOOS != "linux" {
		out, err := exec.Command("ps", "-o", "stat=", "-p", strconv.Itoa(pid)).Output()
		if err != nil || len(out) == 0 {
			return ""
		}
		return string(out[:1])
	}
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return ""
	}
	_, rest, _ := strings.Cut(string(stat), ") ")
	return rest[:1]
}

// The reasons why Start refuses the test plugin's modes "tcp" and "outside".
const reasonTCP, reasonOutside = "listens on tcp", "is outside"

// pluginNetwork is the network in a valid handshake.
const pluginNetwork = "unix"

// modesWithoutTheSDK returns the test plugin's modes that work on this system without pluginapi.Serve.
func modesWithoutTheSDK() []string { return []string{"bare", "chatty"} }

// helperMain runs the test binary in the role that envHost gives it.
func helperMain() int {
	if os.Getenv(envHost) == "shell" {
		return shellMain()
	}
	return hostMain()
}

// prepareHost gives a host process a group of its own, and the pipe that eventsPipe returns there.
func prepareHost(cmd *exec.Cmd, events *os.File) {
	cmd.ExtraFiles = []*os.File{events}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
}

func eventsPipe() *os.File {
	syscall.CloseOnExec(3)
	return os.NewFile(3, "events")
}

// suspend sends SIGSTOP to a process and waits until it has stopped.
func suspend(t *testing.T, pid int) {
	t.Helper()
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	waittest.Until(t, "the process is stopped", func() bool { return state(pid) == "T" })
}

func resume(pid int) { _ = syscall.Kill(pid, syscall.SIGCONT) }

func makeUnexecutable(path string) error { return os.Chmod(path, 0o644) }

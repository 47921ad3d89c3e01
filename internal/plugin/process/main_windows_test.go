// SPDX-License-Identifier: Apache-2.0

package process

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/windows"

	"github.com/longshore-go/longshore/internal/base/childproc"
)

// envEvents holds the handle of a host process's pipe for events.
const envEvents = "LONGSHORE_TEST_EVENTS"

// The reasons why Start refuses the test plugin's modes "tcp" and "outside".
const reasonTCP, reasonOutside = "with mutual TLS", "not a loopback address"

// pluginNetwork is the network in a valid handshake.
const pluginNetwork = "tcp"

// modesWithoutTheSDK returns the test plugin's modes that work on this system without pluginapi.Serve.
func modesWithoutTheSDK() []string { return []string{"chatty"} }

// helperMain runs the test binary in the role that envHost gives it.
func helperMain() int { return hostMain() }

// prepareHost gives a host process the pipe that eventsPipe returns there.
func prepareHost(cmd *exec.Cmd, events *os.File) {
	cmd.Env = append(cmd.Env, fmt.Sprint(envEvents, "=", events.Fd()))
	cmd.SysProcAttr = &syscall.SysProcAttr{AdditionalInheritedHandles: []syscall.Handle{syscall.Handle(events.Fd())}}
}

func eventsPipe() *os.File {
	handle, _ := strconv.Atoi(os.Getenv(envEvents))
	return os.NewFile(uintptr(handle), "events")
}

func alive(pid int) bool { return childproc.Alive(pid) }

// suspend stops every thread of a process.
func suspend(t *testing.T, pid int) {
	t.Helper()
	if err := callOnProcess("NtSuspendProcess", pid); err != nil {
		t.Fatal(err)
	}
}

func resume(pid int) { _ = callOnProcess("NtResumeProcess", pid) }

func callOnProcess(function string, pid int) error {
	process, err := windows.OpenProcess(windows.PROCESS_SUSPEND_RESUME, false, uint32(pid))
	if err != nil {
		return err
	}
	defer func() { _ = windows.CloseHandle(process) }()
	if status, _, _ := windows.NewLazySystemDLL("ntdll.dll").NewProc(function).Call(uintptr(process)); status != 0 {
		return windows.NTStatus(status)
	}
	return nil
}

func makeUnexecutable(path string) error { return os.Rename(path, strings.TrimSuffix(path, ".exe")) }

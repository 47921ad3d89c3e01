// SPDX-License-Identifier: Apache-2.0

package programtest

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/windows"

	"github.com/longshore-go/longshore/internal/base/childproc"
)

// consoleEnv is set in the process that InOwnConsole starts.
const consoleEnv = "PROGRAMTEST_OWN_CONSOLE"

var setConsoleCtrlHandler = windows.NewLazySystemDLL("kernel32.dll").NewProc("SetConsoleCtrlHandler")

// InOwnConsole runs a test in a new process with a hidden console. There, Ctrl-C does not reach the go
// command or other tests.
func InOwnConsole(t *testing.T, test func(pressCtrlC func())) {
	t.Helper()
	if os.Getenv(consoleEnv) != "" {
		_, _, _ = setConsoleCtrlHandler.Call(0, 0) // a process inherits that its parent ignores Ctrl-C
		test(func() {
			if err := windows.GenerateConsoleCtrlEvent(windows.CTRL_C_EVENT, 0); err != nil {
				t.Fatal(err)
			}
		})
		return
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	cmd.Env = append(cmd.Environ(), consoleEnv+"=1")
	cmd.SysProcAttr = childproc.Attributes()
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
		t.Errorf("%v:\n%s", err, out)
	}
}

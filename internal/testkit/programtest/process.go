// SPDX-License-Identifier: Apache-2.0

package programtest

import (
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// AwaitPID waits until a program has written a process ID to the file, and returns the ID.
func AwaitPID(tb testing.TB, file string) (pid int) {
	tb.Helper()
	waittest.Until(tb, "a process ID is in "+file, func() bool {
		text, _ := os.ReadFile(file)
		pid, _ = strconv.Atoi(strings.TrimSpace(string(text)))
		return pid > 0
	})
	return pid
}

// Kill kills a process. On Windows, its exit status is then 1.
func Kill(pid int) error {
	p, err := os.FindProcess(pid)
	if err != nil {
		return err
	}
	defer func() { _ = p.Release() }()
	return p.Kill()
}

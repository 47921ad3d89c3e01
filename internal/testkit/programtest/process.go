// SPDX-License-Identifier: Apache-2.0

package programtest

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// Alive reports whether a process is running. A zombie is not.
func Alive(pid int) bool {
	if stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid)); err == nil {
		_, rest, _ := strings.Cut(string(stat), ") ")
		return !strings.HasPrefix(rest, "Z")
	}
	return syscall.Kill(pid, 0) == nil
}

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

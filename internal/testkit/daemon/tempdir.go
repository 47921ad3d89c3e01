// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

// tempDir creates a server directory whose name includes this process's id. It also
// removes directories that killed processes left behind.
func tempDir() (string, error) {
	old, _ := filepath.Glob(filepath.Join(os.TempDir(), "longshore-broker-*-*")) // fails only for an invalid pattern
	for _, dir := range old {
		if ownerPID(dir).hasExited() {
			_ = os.RemoveAll(dir) // fails for another user's directory
		}
	}
	return os.MkdirTemp("", fmt.Sprintf("longshore-broker-%d-", os.Getpid()))
}

// pid is a process id, or 0 if unknown.
type pid int

func ownerPID(dir string) (p pid) {
	_, _ = fmt.Sscanf(strings.TrimPrefix(filepath.Base(dir), "longshore-broker-"), "%d-", &p) // p stays 0 on error
	return p
}

// hasExited reports whether the process is known and no longer exists.
func (p pid) hasExited() bool { return p > 0 && programtest.Gone(int(p)) }

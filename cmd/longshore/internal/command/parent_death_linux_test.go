// SPDX-License-Identifier: Apache-2.0

package command

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

// When the host is killed with SIGKILL, the command that it was running exits too.
func TestDeathEndsTheCommand(t *testing.T) {
	if pidFile := os.Getenv("LONGSHORE_TEST_DEATH"); pidFile != "" {
		c, _ := shell(t, `echo $$ > `+pidFile+`; exec sleep 600`)
		_, err := c.Run(t.Context(), input(""))
		t.Fatalf("the command ended: %v", err)
	}
	pidFile := filepath.Join(t.TempDir(), "pid")
	host := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestDeathEndsTheCommand$")
	host.Env = append(os.Environ(), "LONGSHORE_TEST_DEATH="+pidFile)
	if err := host.Start(); err != nil {
		t.Fatal(err)
	}
	programtest.AwaitPID(t, pidFile)
	if err := host.Process.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	_ = host.Wait()
	awaitExit(t, pidFile)
}

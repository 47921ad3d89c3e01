// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"os"
	"os/exec"
	"slices"
	"testing"

	"github.com/longshore-go/longshore/internal/base/childproc"
)

func TestChildIsFoundUntilItExits(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "cmd") // runs until its input ends
	if _, err := cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	pid := cmd.Process.Pid
	if got := childproc.Descendants(os.Getpid()); !slices.Contains(got, pid) || !childproc.Alive(pid) {
		t.Errorf("got the descendants %v and alive %v, want %d and true", got, childproc.Alive(pid), pid)
	}
	child := findProcesses(pid)
	killAll(child)
	if err := cmd.Wait(); err == nil || childproc.Alive(child[0].Pid) {
		t.Errorf("got %v and alive %v after a kill, want an error and false", err, childproc.Alive(pid))
	}
}

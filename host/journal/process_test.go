// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
)

const childEnv = "LONGSHORE_TEST_JOURNAL"

func TestMain(m *testing.M) { leaktest.Main(m) }

// child returns a command that reruns this test in a child process, with the variable childEnv set to path.
func child(t *testing.T, path string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$")
	cmd.Env = append(cmd.Environ(), childEnv+"="+path)
	return cmd
}

func TestKilledHostLeavesItsEntriesButNoLockOrLease(t *testing.T) {
	const asPlugin = "plugin"
	if os.Getenv(childEnv) == asPlugin {
		must(io.Copy(os.Stdout, os.Stdin))
		return
	}
	if path := os.Getenv(childEnv); path != "" {
		j := openAt(t, path)
		add(j, entry("a", 0), entry("a", 0))
		claim(j, 0, 1)
		plugin := child(t, asPlugin) // a stand-in plugin that outlives the host, until the test closes its stdin
		plugin.Stdin, plugin.Stdout = os.Stdin, os.Stdout
		check(t, plugin.Run())
		return
	}
	path := tempPath(t)
	r, w, err := os.Pipe()
	check(t, err)
	defer r.Close()
	defer w.Close()
	cmd := child(t, path)
	cmd.Stdin, cmd.Stderr = r, os.Stderr
	out := must(cmd.StdoutPipe())
	check(t, cmd.Start())
	var echo string
	must(fmt.Fprintln(w, "ready"))
	must(fmt.Fscan(out, &echo))
	equal(t, echo, "ready")

	_, err = Open(path)
	equal(t, err, ErrInUse)
	check(t, cmd.Process.Kill())
	errorContains(t, cmd.Wait(), killedStatus)

	files := func() [][]byte { return [][]byte{must(os.ReadFile(path)), must(os.ReadFile(path + "-wal"))} }
	before := files()
	a := adminAt(t, path)
	equal(t, listed(t, a, Filter{}), []string{"1 waiting", "2 waiting"})
	check(t, a.Close())
	equal(t, files(), before)
	equal(t, claim(openAt(t, path), 0, 9), []string{"1", "2"})
}

func TestBatchThatDoesNotFitChangesNothing(t *testing.T) {
	j, large := openAt(t, tempPath(t)), entry("a", 0)
	large.Copy.Message.Payload = make([]byte, 1<<20)
	batch := host.JournalBatch{Add: []host.JournalEntry{entry("a", 0), large}, Remove: add(j, entry("a", 0))}
	check(t, j.db.execScript("PRAGMA max_page_count = 20"))
	_, err := j.Write(t.Context(), batch)
	errorContains(t, err, j.db.path, "free some disk space")
	equal(t, claim(j, 0, 9), []string{"1"})
	check(t, j.db.execScript("PRAGMA max_page_count = 10000"))
	equal(t, must(j.Write(t.Context(), batch)), []string{"2", "3"})
	equal(t, must(j.Stats(t.Context()))[0].Waiting, 2)
}

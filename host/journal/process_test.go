// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/windowtest"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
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
	if path := os.Getenv(childEnv); path != "" {
		j := openAt(t, path)
		add(j, entry("a", 0), entry("a", 0))
		claim(j, 0, 1)
		plugin := exec.Command("cat") // a stand-in plugin that outlives the host, until the test closes its stdin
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
	errorContains(t, cmd.Wait(), "killed")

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

func TestHostAcksNothingOnAFullDiskAndRecovers(t *testing.T) {
	path := os.Getenv(childEnv)
	if path == "" { // rerun in a child process, because the file size limit applies to a whole process
		if out, err := child(t, tempPath(t)).CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	b := hosttest.NewBroker()
	b.Source("orders", hosttest.Session())
	h := host.New(windowtest.Automatic(b), hosttest.Logger(t), host.WithJournal(openAt(t, path)), host.WithDefaults(host.Lossy()))
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	host.Handle(shop.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
		return host.RetryAfter(time.Hour, nil)
	})
	hosttest.Start(t, h, b)
	want := []string{"before"}
	b.Handled(t, "orders", hosttest.Text(want[0]))

	var limit unix.Rlimit
	check(t, unix.Getrlimit(unix.RLIMIT_FSIZE, &limit))
	size := fileSize(path+"-wal") + 100 // this limit cuts the next write off partway
	check(t, unix.Setrlimit(unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: uint64(size), Max: limit.Max}))
	for _, letter := range []string{"x", "y", "z"} {
		want = append(want, strings.Repeat(letter, int(size)))
		b.Deliver("orders", hosttest.Text(want[len(want)-1]))
	}
	waittest.Until(t, "the host to become unready", func() bool { return !h.Ready() })
	if reason := h.Health().Reason; !strings.Contains(reason, path) || !strings.Contains(reason, "full") {
		t.Errorf("reason %q does not name the journal and a full disk", reason)
	}
	a := adminAt(t, path)
	equal(t, listed(t, a, Filter{}), []string{"1 waiting"})
	equal(t, len(b.Verdicts("orders")), 1)

	check(t, unix.Setrlimit(unix.RLIMIT_FSIZE, &limit))
	for _, v := range b.WaitVerdicts(t, "orders", len(want)) {
		equal(t, v.Kind, core.VerdictAck)
	}
	waittest.Until(t, "the host to recover", h.Ready)
	equal(t, must(a.RunNow(t.Context(), Filter{})), Result{Changed: len(want)})
	var got []string
	for _, m := range b.WaitPublished(t, "orders", len(want)) {
		got = append(got, m.Text())
	}
	slices.Sort(got)
	equal(t, got, want)
}

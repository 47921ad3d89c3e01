// SPDX-License-Identifier: Apache-2.0

//go:build unix

package journal

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/windowtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

const killedStatus = "killed"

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
	h := host.New(windowtest.Automatic(b), hosttest.Logger(t), host.WithJournal(openAt(t, path)))
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	host.Handle(shop.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
		return host.RetryAfter(time.Hour, nil)
	}, host.RetryTo(shop.To("orders")))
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

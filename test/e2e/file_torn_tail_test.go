// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/interop"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// The writer is repeatedly killed with SIGKILL at a random moment. A live reader in another process,
// and a replay after each kill, get every complete record once and no partial record. The next writer
// appends after the last complete record.
func TestFileSurvivesKilledWriters(t *testing.T) {
	t.Parallel()
	const (
		rounds = 4
		size   = 64 << 10
		first  = 5 // the minimum number of records that a writer stores before it is killed
		most   = 24
	)
	path := filepath.Join(t.TempDir(), "orders.ss")
	plugin := programtest.Path(t, "github.com/longshore-go/longshore/plugins/file/longshore-transport-file")
	endpoint := childEndpoint{Name: "file", Plugin: "file", Path: plugin, Settings: map[string]any{"path": path}}
	live := startChild(t, childConfig{
		Endpoints:     []childEndpoint{endpoint},
		Subscriptions: []childSubscription{{From: "file", Name: "orders", Options: map[string]any{"start": "end"}, Checked: true}},
	}, nil)
	live.next("ready")
	var want []string // the records in the file
	torn := 0
	for round := range rounds {
		writer := startChild(t, childConfig{
			Endpoints: []childEndpoint{endpoint},
			Publish:   &childPublish{To: "file", Name: "orders", Prefix: fmt.Sprint("round-", round), Count: 100 * most, Size: size},
		}, nil)
		var stored []string
		for range first + rand.IntN(most) {
			e := writer.next("stored")
			if e.Error != "" {
				t.Fatalf("round %d: %s is not stored: %s", round, e.Payload, e.Error)
			}
			stored = append(stored, e.Payload)
		}
		waittest.Until(t, "the plugin's pid is logged", func() bool { return writer.plugins()["file"] > 0 })
		// Suspend the host first, so that it cannot restart the plugin between the two kills.
		pid := writer.plugins()["file"]
		writer.signal(syscall.SIGSTOP)
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		writer.kill()
		if ensureTornTail(t, path, round%2 == 0) {
			torn++
		}
		s := newService(t)
		var names []string
		in := s.Endpoint("file", host.Plugin{Name: "file", Path: plugin}, endpoint.Settings)
		host.Handle(in.Subscription("orders", host.Options(map[string]any{"replay": true})), func(_ context.Context, m *host.Message[[]byte]) error {
			names = append(names, payloadName(m.Value))
			if got := m.Header("stream-sequence"); got != strconv.Itoa(len(names)) {
				t.Errorf("round %d: record %d has the sequence %s", round, len(names), got)
			}
			return nil
		})
		s.start()
		if err := s.wait(); err != nil {
			t.Fatalf("round %d: the replay ended with %v", round, err)
		}
		if n := len(want); len(names) < n+len(stored) || !slices.Equal(names[:n], want) || !slices.Equal(names[n:n+len(stored)], stored) {
			t.Fatalf("round %d: got %d records in the replay, want the %d earlier ones and %d new ones: %q", round, len(names), n, len(stored), names[min(n, len(names)):])
		}
		if n := len(s.log.withCode("L-STREAM", "")); n > 1 {
			t.Errorf("round %d: the partial record is reported %d times, want at most once", round, n)
		}
		want = names
	}
	last := startChild(t, childConfig{
		Endpoints: []childEndpoint{endpoint},
		Publish:   &childPublish{To: "file", Name: "orders", Prefix: "last", Count: first, Size: size},
	}, nil)
	for i := range first {
		last.next("stored")
		want = append(want, fmt.Sprint("last-", i))
	}
	var got []string
	for range want {
		got = append(got, live.next("run").Payload)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the live reader (-want +got):\n%s", diff)
	}
	if reports := live.log.withCode("L-STREAM", ""); len(reports) > 0 {
		t.Errorf("the live reader reports %v", reports)
	}
	records, end := interop.Replay(t, path, "--key", "orders")
	var others []string
	for _, r := range records {
		others = append(others, payloadName(r.Payload))
	}
	if diff := cmp.Diff(want, others); diff != "" || end.Why != "eof" {
		t.Errorf("the SeaStreamer client ended with %+v (-want +got):\n%s", end, diff)
	}
	t.Logf("%d of %d writers left half a record", torn, rounds)
	last.terminate()
	live.terminate()
}

// ensureTornTail reports whether the file ends with a partial record on return. If the last record is
// complete and the flag must is set, it first tries to append a partial one, as a killed writer would.
func ensureTornTail(t *testing.T, path string, must bool) bool {
	t.Helper()
	text := filetest.Read(t, path)
	at := interop.RecordOffsets(text)
	end := at[len(at)-1]
	if int64(len(text)) > end {
		return true
	}
	const interval = 1 << 20 // the beacon interval of a new file
	begin := at[len(at)-2]
	room := min(end-begin, interval-begin%interval, interval-end%interval) // stop before the next beacon
	if !must || room < 2 {
		return false
	}
	half := text[begin : begin+1+rand.Int64N(room-1)]
	f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.Write(half); err != nil {
		t.Fatal(err)
	}
	return true
}

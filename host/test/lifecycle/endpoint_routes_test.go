// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

import (
	"context"
	"errors"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// The host asks the plugin about a destination that was not declared at startup.
// The request's timeout also applies to that lookup.
func TestRequestTimeoutCoversDestinationLookup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := rig.NewExchange(t, settings.Settings{})
		x.Serve(t)
		defer x.PauseAt("mem", memory.AtInspect).Release()
		began := time.Now()
		_, err := host.Request[string, string](t.Context(), x.Host, x.Mem.To("slow"), "x", host.WithTimeout(50*time.Millisecond))
		if took := time.Since(began); !errors.Is(err, context.DeadlineExceeded) || took != 50*time.Millisecond {
			t.Errorf("got %v after %v", err, took)
		}
	})
}

// Huge reply-to names must not stay in the host's cache of destinations.
func TestHugeReplyTo(t *testing.T) {
	if rig.RaceEnabled() {
		t.Skip("measures memory")
	}
	q, s := rig.NewQueues(), rig.NewService(t, host.StayUp())
	e := rig.Attach(s.Host, "in", q)
	host.HandleReply(e.Subscription("orders"), func(context.Context, *host.Message[[]byte]) (string, error) { return "x", nil },
		host.MaxAttempts(1))
	s.Serve(t)
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	const n, size = 50, 1 << 20
	for i := range n {
		q.Take(core.Message{Name: "orders", Payload: []byte("x"), Headers: core.Headers{
			{Name: "reply-to", Value: []byte(strings.Repeat("x", size) + strconv.Itoa(i))},
		}}, nil)
	}
	waittest.Until(t, "all are settled", func() bool { return len(q.Verdicts("orders")) == n })
	runtime.GC()
	runtime.ReadMemStats(&after)
	// The fake queues themselves keep each name twice: in the request, and as the name of the reply's queue.
	if grew := (int64(after.HeapAlloc) - int64(before.HeapAlloc)) >> 20; grew > 2*n*size>>20+25 {
		t.Errorf("the heap grew by %d MiB", grew)
	}
}

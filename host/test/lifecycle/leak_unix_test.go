// SPDX-License-Identifier: Apache-2.0

//go:build unix

package lifecycle_test

import (
	"runtime"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// These constants limit the growth in resource usage between the 10th and the 50th plugin restart.
const (
	moreGoroutines  = 5
	moreDescriptors = 3
	moreHeap        = 400 << 10
)

// usage is a snapshot of the resources that this process holds.
type usage struct {
	goroutines, descriptors int
	heap                    uint64
}

func measureUsage(t *testing.T) usage {
	t.Helper()
	runtime.GC()
	runtime.GC() // collect twice, to free the memory that finalizers and pools released
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return usage{runtime.NumGoroutine(), leaktest.Descriptors(t), m.HeapAlloc}
}

// upAgain waits until the plugin is up after n restarts. Checking Ready is not enough, because the host may
// not have noticed the last kill yet.
func upAgain(t *testing.T, s *rig.Service, n uint64) {
	t.Helper()
	waittest.Until(t, "the host is up again", func() bool {
		e := s.Health().Endpoints[0]
		return e.Restarts >= n && e.State == host.EndpointUp && s.Ready()
	})
}

// The host uses about as many goroutines, descriptors and bytes after 50 plugin restarts as after 10.
func TestRestartsLeakNothing(t *testing.T) {
	b := rig.NewProcesses(t)
	s := b.Service(t, host.WithRestartBackoff(time.Millisecond, time.Millisecond), host.WithBreaker(1000, time.Hour))
	in := b.Attach(s.Host, "mem", b.Settings.With("orders", settings.Queue()))
	host.Handle(in.Subscription("orders"), rig.Acks, host.MaxAttempts(3), host.DeadLetterTo(in.To("graves")))
	s.Serve(t)
	var before usage
	for n := 1; n <= 50; n++ {
		b.Publish("orders", memory.Text("one"))
		b.Must(t, b.WaitSettled(t.Context(), "orders", n))
		c, err := b.Client(t.Context(), "mem")
		b.Must(t, err)
		b.Must(t, c.Kill())
		if n == 10 {
			upAgain(t, s, uint64(n))
			before = measureUsage(t)
		}
	}
	upAgain(t, s, 50)
	var after usage
	t.Cleanup(func() {
		if t.Failed() {
			stacks := make([]byte, 1<<20)
			t.Logf("after 10 restarts: %+v; after 50: %+v\n%s", before, after, stacks[:runtime.Stack(stacks, true)])
		}
	})
	// Goroutines of the last restart may take a moment to end.
	waittest.Until(t, "goroutines and descriptors are as before", func() bool {
		after = measureUsage(t)
		return after.goroutines <= before.goroutines+moreGoroutines && after.descriptors <= before.descriptors+moreDescriptors
	})
	t.Logf("after 10 restarts: %+v; after 50: %+v", before, after)
	// Allow for the growth of the test's own log buffer.
	if kept := uint64(len(s.Log.String())); after.heap > before.heap+moreHeap+2*kept {
		t.Errorf("the heap grew from %d to %d", before.heap, after.heap)
	}
	s.ShutDown(t)
	b.NothingLeft(t)
}

// SPDX-License-Identifier: Apache-2.0

//go:build unix

package process

import (
	"context"
	"errors"
	"os"
	"runtime"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/internal/wire/link"
)

// usage is the resource usage of the test process, which acts as the host.
type usage struct {
	goroutines, descriptors int
	heap                    uint64
}

// exceeds reports whether u is so much higher than the earlier measurement that there must be a leak.
func (u usage) exceeds(before usage) bool {
	return u.goroutines > before.goroutines+3 || u.descriptors > before.descriptors+3 || u.heap > before.heap+400<<10
}

func measure(t *testing.T) usage {
	t.Helper()
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return usage{runtime.NumGoroutine(), leaktest.Descriptors(t), m.HeapAlloc}
}

func TestRestartsLeakNoGoroutinesDescriptorsOrMemory(t *testing.T) {
	const early, late = 10, 60
	root := tempdir.ForPlugins(t)
	o := optionsForMode(t, "")
	o.Logger, o.Path = nil, noRacePluginPath(t)
	var ups atomic.Int64
	var before, after usage
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	sup := NewSupervisor(func(ctx context.Context, n uint64) (Generation, error) {
		p, err := Start(ctx, n, o)
		if err != nil {
			return nil, err
		}
		return p, nil
	}, RestartPolicy{First: time.Millisecond, Max: time.Millisecond, Crashes: 10 * late}, Hooks{
		Up: func(_ context.Context, g Generation) error {
			switch ups.Add(1) {
			case early:
				before = measure(t)
			case late:
				// Earlier generations may still be releasing their resources.
				waittest.Within(waittest.Timeout, func() bool {
					after = measure(t)
					return !after.exceeds(before)
				})
				cancel()
				return nil
			}
			return syscall.Kill(g.PID(), syscall.SIGKILL)
		},
		Down: func(_ Generation, cause error) {
			var lost *link.LostError
			var exit *ExitError
			if !errors.As(cause, &lost) || !errors.As(cause, &exit) || exit.Exit.Signal != syscall.SIGKILL {
				t.Errorf("cause: %v", cause)
			}
		},
	})
	if err := sup.Run(ctx); err != nil {
		t.Fatal(err)
	}
	t.Logf("after %d: %+v, after %d: %+v", early, before, late, after)
	if after.exceeds(before) {
		t.Errorf("after %d: %+v, after %d: %+v", early, before, late, after)
	}
	if left, err := os.ReadDir(root); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

// SPDX-License-Identifier: Apache-2.0

package file_test

import (
	"context"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file/internal/segment"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

// lockFor holds the writer's lock for d, as another process would.
func lockFor(t *testing.T, path string, d time.Duration) {
	t.Helper()
	l, err := segment.AcquireLock(path, "endpoint other")
	if err != nil {
		t.Fatal(err)
	}
	released := make(chan error)
	time.AfterFunc(d, func() { released <- l.Unlock() })
	t.Cleanup(func() {
		if err := <-released; err != nil {
			t.Error(err)
		}
	})
}

func TestBriefLockIsWaitedFor(t *testing.T) {
	for name, u := range map[string]pluginapi.Usage{"a writer": writerUsage("k"), "an endpoint that creates the file": {}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				path := newPath(t)
				lockFor(t, path, 1900*time.Millisecond)
				b := open(t, settings.Settings{Path: path}, u)
				b.put("k", "1")
				b.end()
				servicetest.Expect(t, "file", contents(t, path), "k 1")
			})
		})
	}
}

func TestSecondWriterIsRefusedAfterAWait(t *testing.T) {
	for timeout, want := range map[time.Duration]time.Duration{time.Minute: 2 * time.Second, time.Second: 500 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			path := newPath(t)
			lockFor(t, path, time.Hour)
			e := configure(t, settings.Settings{Path: path}, nil)
			e.Inspect(writerUsage("k"))
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			start := time.Now()
			_, err := e.Connect(ctx, nil)
			if f := asFault(err); f == nil || f.Code != core.FaultConflict || !strings.Contains(f.Error(), "endpoint other in process") {
				t.Errorf("connected with %v", err)
			}
			if got := time.Since(start); got != want {
				t.Errorf("timeout %v: refused after %v, want %v", timeout, got, want)
			}
		})
	}
}

func TestPublishesWaitOnceForEachLockHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := newPath(t)
		w := open(t, settings.Settings{Path: path}, writerUsage("k"))
		b := open(t, settings.Settings{Path: path}, pluginapi.Usage{})
		for _, want := range []time.Duration{2 * time.Second, 0, 0} {
			start := time.Now()
			r := b.publish(servicetest.Message("k", "refused"))[0]
			if got := time.Since(start); r.Status != pluginapi.ReceiptRefused || got != want {
				t.Errorf("got %v after %v, want a refusal after %v", r.Status, got, want)
			}
		}
		w.end()
		lockFor(t, path, time.Second)
		b.put("k", "1")
	})
}

// The test uses fake time, so that waiting for the lock cannot time out on a slow machine.
func TestBriefWritersTakeTurnsOnANewFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := newPath(t)
		payloads := []string{"1", "2", "3", "4"}
		var all sync.WaitGroup
		for _, payload := range payloads {
			for _, u := range []pluginapi.Usage{{}, writerUsage("k")} {
				all.Go(func() {
					b, err := connect(t, settings.Settings{Path: path}, u)
					if err != nil {
						t.Error(err)
						return
					}
					if len(u.Destinations) > 0 {
						b.publish(servicetest.Message("k", payload))
					}
					b.end()
				})
			}
		}
		all.Wait()
		servicetest.Expect(t, "file", slices.Sorted(slices.Values(contents(t, path))), "k 1", "k 2", "k 3", "k 4")
		checkDirEntries(t, path, "orders.ss")
	})
}

func TestReaderStartsDuringRotation(t *testing.T) {
	path := newPath(t)
	w := open(t, settings.Settings{Path: path, Rotate: settings.Rotate{Bytes: 4096}, BeaconInterval: 1024}, writerUsage("k"))
	ctx, stop := context.WithCancel(t.Context())
	var all sync.WaitGroup
	all.Go(func() {
		defer stop()
		for range 1000 {
			w.publish(servicetest.Message("k", strings.Repeat("x", 3000)))
		}
	})
	defer all.Wait()
	for n := 0; ctx.Err() == nil; n++ {
		b := open(t, settings.Settings{Path: path, ExistingOnly: n%2 == 0}, readerUsage("k"))
		closeSub(b.t, b.subscribe("k", []settings.Subscription{{}, {Replay: true}, billing}[n%3]))
		b.end()
	}
}

func TestExistingOnlyReadsBetweenTheRenamesOfARotation(t *testing.T) {
	path := fileWith(t, "k 1")
	if err := os.Rename(path, segment.RotatedPath(path, 1)); err != nil {
		t.Fatal(err)
	}
	b := open(t, settings.Settings{Path: path, ExistingOnly: true}, readerUsage("k"))
	s := b.subscribe("k", settings.Subscription{Replay: true})
	defer closeSub(b.t, s)
	ds, _ := b.take(s, 1)
	servicetest.Expect(t, "deliveries", servicetest.Texts(ds), "k 1 stream-sequence=1")
}

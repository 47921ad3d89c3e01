// SPDX-License-Identifier: Apache-2.0

package driver_test

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/pluginapi/driver"
)

// batches records the calls of a SendQueue's function.
type batches struct {
	mu   sync.Mutex
	sent []string
}

func (b *batches) add(destination string, batch []int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sent = append(b.sent, fmt.Sprint(destination, batch))
}

func (b *batches) want(t *testing.T, want ...string) {
	t.Helper()
	synctest.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	if diff := cmp.Diff(b.sent, want); diff != "" {
		t.Fatalf("batches (-got +want):\n%s", diff)
	}
	b.sent = nil
}

func TestBlockedDestinationKeepsItsOrderAndHoldsUpNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got batches
		unblock := make(chan struct{})
		q := driver.NewSendQueue(func(destination string, batch []int, _ <-chan struct{}) {
			got.add(destination, batch)
			if destination == "slow" {
				<-unblock
			}
		})
		defer q.Close()
		q.Add("slow", 1, 2)
		got.want(t, "slow[1 2]")
		q.Add("slow", 3)
		q.Add("fast", 4)
		q.Add("slow", 5)
		got.want(t, "fast[4]")
		if !q.Busy("slow") || q.Busy("fast") {
			t.Errorf("got slow busy: %v, fast busy: %v; want only slow", q.Busy("slow"), q.Busy("fast"))
		}
		close(unblock)
		got.want(t, "slow[3 5]")
		if q.Busy("slow") {
			t.Error("the destination is busy after its last batch")
		}
	})
}

func TestMoreIsSignaledOnlyWhenABatchFollows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got batches
		closing := make(chan struct{})
		q := driver.NewSendQueue(func(destination string, batch []int, more <-chan struct{}) {
			got.add(destination, batch)
			select {
			case <-more:
			case <-closing:
			}
		})
		defer q.Close()
		defer close(closing)
		for i := range 3 {
			q.Add("out", i)
			got.want(t, fmt.Sprint("out", []int{i}))
			if !q.Busy("out") {
				t.Fatal("the call returned although no batch follows")
			}
		}
	})
}

func TestClosedSendQueueSendsNothingMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got batches
		unblock, closed := make(chan struct{}), make(chan struct{})
		q := driver.NewSendQueue(func(destination string, batch []int, _ <-chan struct{}) {
			got.add(destination, batch)
			<-unblock
		})
		q.Add("out", 1)
		got.want(t, "out[1]")
		q.Add("out", 2)
		go func() { q.Close(); close(closed) }()
		synctest.Wait()
		select {
		case <-closed:
			t.Fatal("Close returned during a call of send")
		default:
		}
		close(unblock)
		<-closed
		q.Add("other", 3)
		got.want(t)
	})
}

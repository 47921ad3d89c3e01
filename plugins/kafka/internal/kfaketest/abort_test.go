// SPDX-License-Identifier: Apache-2.0

package kfaketest

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
)

func TestAbortedRecordsAreNotSentAgain(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	var repaired atomic.Bool
	tried := make(chan struct{})
	noteTry := sync.OnceFunc(func() { close(tried) })
	c.failProduces(func([]byte) *kerr.Error {
		if repaired.Load() {
			return nil
		}
		noteTry()
		return kerr.NotEnoughReplicas
	})
	conn := c.connect(c.settings(), new(logtest.Log))
	receipts := make(chan pluginapi.Receipt, 2)
	for _, payload := range []string{"in the client", "queued"} {
		conn.Publish(c.ctx, []pluginapi.Outgoing{servicetest.Message(topic, payload)}, func(_ int, r pluginapi.Receipt) { receipts <- r })
		<-tried
	}
	c.must(conn.(pluginapi.PublishAborter).AbortPublishes(c.ctx))
	repaired.Store(true)
	for range cap(receipts) {
		if r := <-receipts; r.Fault == nil || !r.Fault.Transient {
			t.Errorf("got the status %v with %v, want a transient fault", r.Status, r.Fault)
		}
	}
	servicetest.Publish(c.ctx, t, conn, servicetest.Message(topic, "later"))
	c.join().expect("later")
}

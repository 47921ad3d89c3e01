// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package e2e

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/interop/libzmq"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// Every message of four producers fails until the attempt limit and becomes a dead
// letter in another service. Nothing stalls, is lost or is duplicated. The service has no journal,
// so its retries are copies.
func TestStormOfRetriesOverZeroMQ(t *testing.T) {
	t.Parallel()
	const producers = 4
	for name, tt := range map[string]struct {
		n, batch int
		rules    []host.Rule
	}{
		// This many messages fill the socket buffers, so sending retry copies over a socket would deadlock.
		"one worker": {n: 20_000},
		"by key":     {n: 2_000, rules: []host.Rule{host.Workers(8), host.ByKey(), host.AllowReordering()}},
		"batches":    {n: 2_000, batch: 32},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var deadLetters atomic.Int64
			reader := newService(t)
			graves := reader.zmq("graves", bound(settings.PatternQueue, anyPort))
			host.Handle(graves.Subscription("graves"), func(context.Context, *host.Message[[]byte]) error {
				deadLetters.Add(1)
				return nil
			})
			reader.serve()

			s := newServiceWithoutJournal(t, host.WithPublishLimit(waittest.Timeout))
			in, dead := s.zmq("in", bound(settings.PatternQueue, anyPort)), s.zmq("dead", dialing(settings.PatternQueue, reader.listenAddress(graves)))
			rules := append([]host.Rule{host.MaxAttempts(2), host.DeadLetterTo(dead.To("graves"))}, tt.rules...)
			sub := in.Subscription("jobs", host.Window(64, 0))
			if tt.batch > 0 {
				host.HandleBatch(sub, tt.batch, 10*time.Millisecond, func(_ context.Context, ms []*host.Message[[]byte]) []error {
					return slices.Repeat([]error{host.Retry(nil)}, len(ms))
				}, rules...)
			} else {
				host.Handle(sub, func(context.Context, *host.Message[[]byte]) error { return host.Retry(nil) }, rules...)
			}
			s.serve()

			var sending sync.WaitGroup
			for i := range producers {
				push := libzmq.Start(t).Open("PUSH", libzmq.Options{Connect: []string{s.listenAddress(in)}})
				sending.Go(func() {
					if err := push.TrySend(tt.n/producers, waittest.Timeout, "jobs", fmt.Sprint("partition-key: ", i), "0123456789abcdef"); err != nil {
						t.Errorf("producer %d: %v", i, err)
					}
				})
			}
			sending.Wait()
			waittest.Count(t, "dead letters", tt.n, func() int { return int(deadLetters.Load()) })
			s.shutdown()
			reader.shutdown()
			n := uint64(tt.n)
			if c := s.counters("jobs"); c.Received != 2*n || c.Retried != n || c.DeadLettered != n || c.Lost > 0 || deadLetters.Load() != int64(n) {
				t.Errorf("got %+v and %d dead letters for %d messages", c, deadLetters.Load(), n)
			}
		})
	}
}

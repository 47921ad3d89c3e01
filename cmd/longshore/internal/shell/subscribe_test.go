// SPDX-License-Identifier: Apache-2.0

package shell

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func TestSubReadsOneMessageAtATimeIfReadingAheadCouldLoseSome(t *testing.T) {
	limited := hosttest.CountingQueue()
	limited.MaxDeliveries = 3
	limited.Reject = core.RejectDeadLetters
	for name, source := range map[string]core.Capabilities{"no acks": hosttest.Stream(), "a delivery limit": limited, "late returns": hosttest.NATS()} {
		t.Run(name, func(t *testing.T) {
			broker := hosttest.NewBroker()
			c := &Client{
				target:    Target{Endpoint: "in", Name: "orders", Mode: Consume, Timeout: waittest.Timeout},
				log:       slog.New(slog.DiscardHandler),
				inProcess: broker.Plugin(source).InProcess,
			}
			ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
			defer cancel()
			var got string
			r := Reader{
				ToFile: true,
				Ready:  func() { broker.Deliver("orders", hosttest.Text("x")) },
				OnMessage: func(m core.Message) error {
					got = string(m.Payload)
					cancel()
					return nil
				},
			}
			if err := c.subscribeWithoutRetries(ctx, r, true); !errors.Is(err, errCannotReadAhead) {
				t.Fatalf("got %v, want a refusal to read ahead", err)
			}
			if err := c.Subscribe(ctx, r); err != nil || got != "x" {
				t.Errorf("got %q, %v, want the message", got, err)
			}
		})
	}
}

// SPDX-License-Identifier: Apache-2.0

//go:build integration

package rabbitmq_test

import (
	"context"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/rabbitmq"
	"github.com/longshore-go/longshore/plugins/rabbitmq/settings"
)

// A client cannot query a queue's dead-letter exchange, so only the subscription's option counts.
func TestHostWithNoPlaceForDeadLettersNeedsADeclaredDeadLetterExchange(t *testing.T) {
	t.Parallel()
	const undecodable = "not a number"
	for _, queueType := range []string{"quorum", "classic"} {
		for name, tt := range map[string]struct{ exists, declared bool }{
			"no exchange":         {},
			"undeclared exchange": {exists: true},
			"declared exchange":   {exists: true, declared: true},
		} {
			t.Run(queueType+"/"+name, func(t *testing.T) {
				f := newFixture(t)
				dead := f.queue("dead", "classic")
				var args []any
				if tt.exists {
					args = []any{"x-dead-letter-exchange", "", "x-dead-letter-routing-key", dead}
				}
				queue := f.queue("q", queueType, args...)
				f.inject("", queue, amqp.Publishing{Body: []byte(undecodable)})
				s := servicetest.NewWithoutJournal(t)
				in := s.Endpoint("in", host.Plugin{InProcess: rabbitmq.New()}, f.set)
				options := settings.SubscribeOptions{QueueType: queueType, DeadLetterExchange: tt.declared}
				host.Handle(in.Subscription(queue, host.Options(options)), func(_ context.Context, m *host.Message[int]) error {
					t.Errorf("the handler got %d", m.Value)
					return nil
				})

				if !tt.declared {
					s.ExpectRefused(queue, "DeadLetterTo", "there is no place for dead letters")
					if d := f.get(queue); string(d.Body) != undecodable || d.Redelivered {
						t.Errorf("got %+v, want the first delivery of the message", d)
					}
					return
				}
				s.Start()
				defer s.Stop()
				servicetest.Expect(t, "dead letter", []string{string(f.get(dead).Body)}, undecodable)
			})
		}
	}
}

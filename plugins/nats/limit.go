// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"context"
	"errors"

	"github.com/nats-io/nats.go"

	"github.com/longshore-go/longshore/core"
)

// A server can limit the NATS subscriptions of a connection. A session needs three: for API
// responses, publish confirmations and deletions. Each reader needs two more: for its pull and
// its consumer's advisories. The client subscribes for pulls and confirmations only when it needs
// them, so placeholders reserve those subscriptions. A limit that is too low then fails at startup.

// reservePull returns a placeholder subscription for a reader's pull requests. It also checks the server's
// subscription limit, so call it after creating the reader's other subscriptions.
func (s *session) reservePull(ctx context.Context) (*nats.Subscription, error) {
	placeholder, err := s.conn.SubscribeSync(s.conn.NewInbox())
	if err != nil {
		return nil, err
	}
	err = s.flush(ctx)
	if f := s.checkSubscriptionLimit(); f != nil {
		err = f
	}
	if err != nil {
		unsubscribe(placeholder)
		return nil, err
	}
	return placeholder, nil
}

// checkSubscriptionLimit returns a fault if the server has refused any subscription of the session.
// The server does not say which one.
func (s *session) checkSubscriptionLimit() *core.Fault {
	// Check LastError too, because the client sets it before it calls handleError.
	if !s.overLimit.Load() && !errors.Is(s.conn.LastError(), nats.ErrMaxSubscriptionsExceeded) {
		return nil
	}
	return fault(core.FaultExhausted, "the connection has reached the server's limit on subscriptions; "+
		"raise max_subscriptions to 3 plus 2 for each subscription of the endpoint, or move some to a second endpoint")
}

// unsubscribe ends sub. It ignores the error for a subscription or connection that has already ended.
func unsubscribe(sub *nats.Subscription) { _ = sub.Unsubscribe() }

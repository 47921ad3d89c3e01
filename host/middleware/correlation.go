// SPDX-License-Identifier: Apache-2.0

package middleware

import (
	"context"
	"crypto/rand"

	"github.com/longshore-go/longshore/host"
)

// headerCorrelationID links related messages.
const headerCorrelationID = "correlation-id"

type correlationKey struct{}

// CorrelationID stores the message's correlation-id header in the handler's
// context, or a random ID if the header is missing. [PublishCorrelationID] adds the
// ID to messages published with that context.
func CorrelationID() func(host.Next) host.Next {
	return func(next host.Next) host.Next {
		return func(ctx context.Context, m host.Incoming) error {
			id := m.Header(headerCorrelationID)
			if id == "" {
				id = rand.Text()
			}
			return next(WithCorrelationID(ctx, id), m)
		}
	}
}

// WithCorrelationID returns a context that carries id. Use it when publishing
// outside a handler.
func WithCorrelationID(ctx context.Context, id string) context.Context {
	return context.WithValue(ctx, correlationKey{}, id)
}

// CorrelationIDOf returns the correlation ID in ctx, or "" if there is none.
func CorrelationIDOf(ctx context.Context) string {
	id, _ := ctx.Value(correlationKey{}).(string)
	return id
}

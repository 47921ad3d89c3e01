// SPDX-License-Identifier: Apache-2.0

package middleware

import (
	"context"
	"fmt"
	"runtime/debug"

	"github.com/longshore-go/longshore/host"
)

// Limiter is a rate limiter, such as *rate.Limiter from golang.org/x/time/rate.
type Limiter interface {
	// Wait blocks until one event is allowed. It returns an error if ctx is done
	// first.
	Wait(ctx context.Context) error
}

func failPublishSetup(format string, args ...any) func(host.PublishNext) host.PublishNext {
	return func(host.PublishNext) host.PublishNext { panic(fmt.Sprintf(format, args...)) }
}

// PublishRecover converts a panic in the middleware it wraps into a
// [*host.PanicError]. Without it, panics propagate to the caller.
func PublishRecover() func(host.PublishNext) host.PublishNext {
	return func(next host.PublishNext) host.PublishNext {
		return func(ctx context.Context, o *host.Outgoing) (r host.Receipt, err error) {
			defer func() {
				if v := recover(); v != nil {
					r, err = host.Receipt{}, &host.PanicError{Value: v, Stack: string(debug.Stack())}
				}
			}()
			return next(ctx, o)
		}
	}
}

// PublishRateLimit waits for l before each publish. Publishers may share a limiter.
// If l returns an error, the publish fails and nothing is sent.
func PublishRateLimit(l Limiter) func(host.PublishNext) host.PublishNext {
	if l == nil {
		return failPublishSetup("middleware.PublishRateLimit: the limiter is nil; pass one")
	}
	return func(next host.PublishNext) host.PublishNext {
		return func(ctx context.Context, o *host.Outgoing) (host.Receipt, error) {
			if err := l.Wait(ctx); err != nil {
				return host.Receipt{}, fmt.Errorf("wait for the rate limit: %w", err)
			}
			return next(ctx, o)
		}
	}
}

// PublishCorrelationID sets the correlation-id header from the context; see
// [CorrelationID]. It does nothing if the header is already set or the context has
// no ID.
func PublishCorrelationID() func(host.PublishNext) host.PublishNext {
	return func(next host.PublishNext) host.PublishNext {
		return func(ctx context.Context, o *host.Outgoing) (host.Receipt, error) {
			if id := CorrelationIDOf(ctx); id != "" && o.Header(headerCorrelationID) == "" {
				o.SetHeader(headerCorrelationID, id)
			}
			return next(ctx, o)
		}
	}
}

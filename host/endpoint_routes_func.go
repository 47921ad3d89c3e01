// SPDX-License-Identifier: Apache-2.0

package host

import (
	"errors"
	"fmt"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/settlement"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// retryFuncRoutes finds the routes to the destinations of a RetryToFunc.
type retryFuncRoutes struct {
	routes
}

func newRetryFuncRoutes(s *subscribed) *retryFuncRoutes {
	return &retryFuncRoutes{routes{s: s, purpose: transportpb.Purpose_PURPOSE_RETRY}}
}

// route asks the function and returns the route to what it named. A destination
// that nothing can carry is refused, with the reason.
func (c *retryFuncRoutes) route(d *settlement.Delivery) (route core.Route, err error) {
	to, err := c.call(d)
	if err != nil {
		return core.Route{State: core.RouteRefused}, err
	}
	return c.to(c.s.resolve(to))
}

// call runs the user's function on its own goroutine, so that a panic or
// runtime.Goexit becomes an error.
func (c *retryFuncRoutes) call(d *settlement.Delivery) (to core.Destination, err error) {
	err = errors.New("RetryToFunc ended its goroutine with runtime.Goexit")
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() {
			if thrown := recover(); thrown != nil {
				err = fmt.Errorf("RetryToFunc: %w", &PanicError{Value: thrown})
			}
		}()
		to, err = c.s.rules().retryFunc(d.Message, d.Number)
	}()
	<-done
	if err == nil && to.Name == "" {
		err = fmt.Errorf("RetryToFunc returned no destination")
	}
	if err != nil {
		return core.Destination{}, printable(err)
	}
	return to, nil
}

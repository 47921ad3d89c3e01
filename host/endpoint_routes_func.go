// SPDX-License-Identifier: Apache-2.0

package host

import (
	"errors"
	"fmt"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// retryFuncRoutes finds the routes to the destinations of a RetryToFunc.
type retryFuncRoutes struct {
	routeResolver
}

func newRetryFuncRoutes(s *servedSubscription) *retryFuncRoutes {
	return &retryFuncRoutes{routeResolver{sub: s, purpose: transportpb.Purpose_PURPOSE_RETRY}}
}

// route calls the RetryToFunc and returns the route to its result. For an unusable
// destination it returns a refused route and the reason.
func (r *retryFuncRoutes) route(d *settlement.Delivery) (route fate.Route, err error) {
	to, err := r.call(d)
	if err != nil {
		return fate.Route{State: fate.RouteRefused}, err
	}
	route, err = r.resolve(r.sub.resolve(to))
	// Startup refuses such a destination for RetryTo, but cannot know what a function returns.
	if err == nil && route.Caps.Headers == core.HeadersNone && r.sub.policy.Lossless {
		route.State = fate.RouteRefused
		err = fmt.Errorf("%s does not support headers, which retries need for the attempt count; choose another destination", route.To)
	}
	return route, err
}

// call runs the user's function on its own goroutine, so that a panic or
// runtime.Goexit becomes an error.
func (r *retryFuncRoutes) call(d *settlement.Delivery) (to core.Destination, err error) {
	panicked, exited := guard.Isolate(func() { to, err = r.sub.rules().retryFunc(d.Message, d.Number) })
	switch {
	case panicked != nil:
		err = fmt.Errorf("RetryToFunc: %w", &PanicError{Value: panicked.Value})
	case exited:
		err = errors.New("RetryToFunc ended its goroutine with runtime.Goexit")
	case err == nil && to.Name == "":
		err = errors.New("RetryToFunc returned no destination")
	}
	if err != nil {
		return core.Destination{}, guard.Printable(err)
	}
	return to, nil
}

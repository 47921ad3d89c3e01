// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"errors"
	"sync"
	"testing"
)

// Route returns the address, such as a proxy's, at which the other nodes of a cluster reach a node's
// listener. It may be called repeatedly, and from any goroutine.
type Route func(node int, listener string) string

// Direct is the [Route] without a proxy.
func Direct(_ int, listener string) string { return listener }

// StartCluster is like [Start] for servers that wait for each other. It starts them together.
func StartCluster(tb testing.TB, setups []Setup) []*Server {
	tb.Helper()
	servers, errs := make([]*Server, len(setups)), make([]error, len(setups))
	var starting sync.WaitGroup
	for i, setup := range setups {
		starting.Go(func() {
			servers[i], errs[i] = New(setup)
			if errs[i] == nil {
				servers[i].closeWith(tb)
			}
		})
	}
	starting.Wait()
	if err := errors.Join(errs...); err != nil {
		tb.Fatal(err)
	}
	return servers
}

// SPDX-License-Identifier: Apache-2.0

package host

import "sync"

// topology is a host's endpoints and subscriptions, and the destinations that connect them.
// Its methods validate them at startup, and look up routes afterwards.
type topology struct {
	endpoints []*attachedEndpoint
	byName    map[string]*attachedEndpoint
	subs      []*servedSubscription
}

// eachEndpoint calls f for all endpoints concurrently and returns the findings in
// endpoint order.
func (top *topology) eachEndpoint(f func(a *attachedEndpoint) []Finding) []Finding {
	found := make([][]Finding, len(top.endpoints))
	var all sync.WaitGroup
	for i, a := range top.endpoints {
		all.Go(func() { found[i] = f(a) })
	}
	all.Wait()
	var out []Finding
	for _, fs := range found {
		out = append(out, fs...)
	}
	return out
}

// eachSubscription calls f for all subscriptions concurrently and waits.
func (top *topology) eachSubscription(f func(s *servedSubscription)) {
	var all sync.WaitGroup
	for _, s := range top.subs {
		all.Go(func() { f(s) })
	}
	all.Wait()
}

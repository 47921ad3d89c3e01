// SPDX-License-Identifier: Apache-2.0

package sources

import (
	"slices"

	"github.com/longshore-go/longshore/internal/journal/stored"
)

// AddSubscribed records the subscriptions that a replica is about to open, on a broker that keeps them in
// the replica's session. It returns all that the service has opened on that endpoint and transport.
//
// Record.Sources alone would miss the subscriptions of a startup that failed, and the former groups of a
// temporary source. It is included because earlier releases drop Record.Subscribed.
func (s *State) AddSubscribed(endpoint *stored.Source, opening []stored.Source) []stored.Source {
	isOwn := func(source *stored.Source) bool {
		return source.Subscription != "" && source.Endpoint == endpoint.Endpoint && source.Transport == endpoint.Transport
	}
	add := func(source *stored.Source) {
		entry := stored.Source{Endpoint: source.Endpoint, Subscription: source.Subscription, Transport: source.Transport, Group: source.Group}
		if isOwn(source) && !slices.Contains(s.Subscribed, entry) {
			s.Subscribed = append(s.Subscribed, entry)
		}
	}
	s.Subscribed = s.Subscribed[max(len(s.Subscribed)-maxFormer, 0):]
	for _, source := range s.Sources {
		add(&source.Source)
	}
	for i := range opening {
		add(&opening[i])
	}
	return slices.DeleteFunc(slices.Clone(s.Subscribed), func(source stored.Source) bool { return !isOwn(&source) })
}

// forgetSubscribed removes the entries of Record.Subscribed that have the name of a forgotten source.
func (s *State) forgetSubscribed(forgotten []*Source) {
	s.Subscribed = slices.DeleteFunc(s.Subscribed, func(entry stored.Source) bool {
		return slices.ContainsFunc(forgotten, func(source *Source) bool {
			return source.Endpoint == entry.Endpoint && source.Subscription == entry.Subscription
		})
	})
}

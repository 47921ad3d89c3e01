// SPDX-License-Identifier: Apache-2.0

package servicetest

import (
	"fmt"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/host"
)

// AwaitDown waits until the service is unready because of one subscription, while its endpoint is up.
// The subscription's reason must contain the given text.
func (s *Service) AwaitDown(subscription, reason string) {
	s.t.Helper()
	s.await(func() bool {
		return !s.Ready() && slices.ContainsFunc(s.Health().Endpoints, func(e host.EndpointHealth) bool {
			return e.State == host.EndpointUp && slices.ContainsFunc(e.Subscriptions, func(sub host.SubscriptionHealth) bool {
				return sub.Name == subscription && strings.Contains(sub.Reason, reason)
			})
		})
	}, func() string {
		return fmt.Sprintf("only %s is down, with %q; got %+v", subscription, reason, s.Health().Endpoints)
	})
}

// AwaitFailing waits until health names a failing destination, with a reason that contains the
// given text.
func (s *Service) AwaitFailing(destination, reason string) {
	s.t.Helper()
	s.await(func() bool {
		return slices.ContainsFunc(s.Health().Endpoints, func(e host.EndpointHealth) bool {
			return slices.ContainsFunc(e.Failing, func(d host.FailingDestination) bool {
				return d.Name == destination && strings.Contains(d.Reason, reason)
			})
		})
	}, func() string {
		return fmt.Sprintf("%s fails with %q; got %+v", destination, reason, s.Health().Endpoints)
	})
}

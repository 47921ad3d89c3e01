// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/hostlink"
)

func TestRetryWaitsForTheLongerOfItsMinimumDelayAndTheBackoff(t *testing.T) {
	routes := map[string]struct {
		source    core.Capabilities
		journaled bool
		rule      host.Rule
		kind      core.RetryKind
	}{
		"nack":                    {hosttest.NATS(), true, host.Rule{}, core.RetryNack},
		"local retry in journal":  {hosttest.Kafka(), true, host.Rule{}, core.RetryLocal},
		"local retry, no journal": {hosttest.Kafka(), false, host.Rule{}, core.RetryLocal},
		"copy":                    {hosttest.Queue(), true, viaCopies, core.RetryCopy},
	}
	backoff := host.Backoff(host.Exponential(time.Second, time.Minute).Jitter(0))
	policies := map[string]struct {
		rules []host.Rule
		want  string
	}{
		"backoff":         {[]host.Rule{host.MaxAttempts(5), backoff}, "[x#1@0s x#2@3s x#3@6s x#4@10s x#5@18s]"},
		"default backoff": {[]host.Rule{host.MaxAttempts(3)}, "[x#1@0s x#2@3s x#3@6s]"},
		"time limit":      {[]host.Rule{host.MaxElapsed(8 * time.Second), backoff}, "[x#1@0s x#2@3s x#3@6s x#4@10s]"},
	}
	busy := func(context.Context, *rig.RawMessage) error {
		return host.Retry(&hostlink.MinDelayError{Delay: 3 * time.Second, Err: errors.New("busy")})
	}
	for routeName, route := range routes {
		for policyName, policy := range policies {
			t.Run(routeName+"/"+policyName, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					r := newLocal(t, route.source, route.journaled)
					r.Start(busy, append(policy.rules, route.rule)...)
					r.Send("x")
					r.Expect(policy.want, r.After(30*time.Second))
					r.Expect(fmt.Sprint(route.kind), routeTaken(r))
				})
			})
		}
	}
}

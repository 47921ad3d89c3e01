// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

// The backoff grows with each attempt, whether the count comes from the broker, from the copy's header,
// or from the host's own record of the message.
func TestBackoffGrows(t *testing.T) {
	unlimited := []host.Rule{host.NoDefaults(), host.Lossy()}
	for name, tt := range map[string]struct {
		source    core.Capabilities
		journaled bool
		rules     []host.Rule
		route     core.RetryKind
	}{
		"local retry":             {hosttest.Queue(), true, nil, core.RetryLocal},
		"nack":                    {hosttest.CountingTopic(), true, nil, core.RetryNack},
		"copy":                    {hosttest.Session(), true, []host.Rule{viaCopies}, core.RetryCopy},
		"copy, no journal":        {hosttest.Stream(), false, nil, core.RetryCopy},
		"held nack, no journal":   {hosttest.CountingQueue(), false, nil, core.RetryNack},
		"lossy copy":              {hosttest.Queue(), false, unlimited, core.RetryCopy},
		"lossy nack, not counted": {hosttest.DelayQueue(), false, unlimited, core.RetryNack},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newLocal(t, tt.source, tt.journaled)
				calls := 0
				r.Start(func(context.Context, *rig.RawMessage) error {
					calls++
					if calls%5 != 0 {
						return rig.ErrBroken
					}
					return nil
				}, append(tt.rules, host.Backoff(host.Exponential(time.Second, time.Minute).Jitter(0)))...)
				runTimes := func(payload string) (times []string) {
					r.Send(payload)
					for _, run := range r.After(20 * time.Second) {
						_, at, _ := strings.Cut(run, "@")
						times = append(times, at)
					}
					return times
				}
				r.Expect("[0s 1s 3s 7s 15s]", runTimes("a"))
				r.Expect("[20s 21s 23s 27s 35s]", runTimes("b")) // the next message starts again with the shortest delay
				r.Expect(fmt.Sprint(tt.route), routeTaken(r))
			})
		})
	}
}

// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"math"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

func TestInvalidDispatchRulesFailStartup(t *testing.T) {
	key := func(core.Message) string { return "" }
	for name, c := range map[string]struct {
		rules []host.Rule
		want  []string
	}{
		"no worker":                {[]host.Rule{host.Workers(0)}, []string{"orders: Workers"}},
		"too many workers":         {[]host.Rule{host.Workers(10_001)}, []string{"orders: Workers"}},
		"workers twice":            {[]host.Rule{host.Workers(2), host.Workers(2)}, []string{"orders: Workers"}},
		"two keys":                 {[]host.Rule{host.Workers(2), host.AllowReordering(), host.ByKey(), host.ByKeyFunc(key)}, []string{"orders: ByKey"}},
		"a key without a function": {[]host.Rule{host.Workers(2), host.ByKeyFunc(nil)}, []string{"orders: ByKeyFunc"}},
		"no rate":                  {[]host.Rule{host.RateLimit(0, 1)}, []string{"orders: RateLimit"}},
		"a NaN rate":               {[]host.Rule{host.RateLimit(math.NaN(), 1)}, []string{"orders: RateLimit"}},
		"an infinite rate":         {[]host.Rule{host.RateLimit(math.Inf(1), 1)}, []string{"orders: RateLimit"}},
		"a rate below 0":           {[]host.Rule{host.RateLimit(-1, 1)}, []string{"orders: RateLimit"}},
		"no limit name":            {[]host.Rule{host.SharedRateLimit("", 1, 1)}, []string{"orders: SharedRateLimit"}},
		"a NUL in a limit name":    {[]host.Rule{host.SharedRateLimit("a\x00", 1, 1)}, []string{"orders: SharedRateLimit"}},
		"no shared rate":           {[]host.Rule{host.SharedRateLimit("a", math.NaN(), 1)}, []string{"orders: SharedRateLimit"}},
		"no shared burst":          {[]host.Rule{host.SharedRateLimit("a", 1, 0)}, []string{"orders: SharedRateLimit"}},
		"no burst":                 {[]host.Rule{host.RateLimit(1, 0)}, []string{"orders: RateLimit"}},
		"a share above 1":          {[]host.Rule{host.CircuitBreaker(host.Circuit{Share: 1.1})}, []string{"orders: CircuitBreaker"}},
		"a NaN share":              {[]host.Rule{host.CircuitBreaker(host.Circuit{Share: math.NaN()})}, []string{"orders: CircuitBreaker"}},
		"a negative Of":            {[]host.Rule{host.CircuitBreaker(host.Circuit{Of: -1})}, []string{"orders: CircuitBreaker"}},
		"too large an Of":          {[]host.Rule{host.CircuitBreaker(host.Circuit{Of: 10_001})}, []string{"orders: CircuitBreaker"}},
		"a pause below 0":          {[]host.Rule{host.CircuitBreaker(host.Circuit{Pause: -1})}, []string{"orders: CircuitBreaker"}},
		"Longest below Pause":      {[]host.Rule{host.CircuitBreaker(host.Circuit{Pause: time.Minute, Longest: time.Second})}, []string{"orders: CircuitBreaker"}},
		"probes below 0":           {[]host.Rule{host.CircuitBreaker(host.Circuit{Probes: -1})}, []string{"orders: CircuitBreaker"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := rig.NewService(t)
			host.Handle(rig.Attach(s.Host, "in", rig.NewQueues()).Subscription("orders"), rig.Acks, c.rules...)
			e := rig.StartError(t, s)
			if diff := cmp.Diff(c.want, rig.FindingOptions(e)); diff != "" {
				t.Errorf("findings (-want +got):\n%s\n%v", diff, e)
			}
		})
	}
}

// ByKey has no effect with a single worker, so startup logs a warning and continues.
func TestKeysWithoutWorkers(t *testing.T) {
	s := rig.NewService(t)
	host.Handle(rig.Attach(s.Host, "in", rig.NewQueues()).Subscription("orders"), rig.Acks, host.ByKey(), host.AllowReordering())
	s.Serve(t)
	if got := s.Log.Lines("code=L-CHECK", "option=ByKey", "Workers"); len(got) != 1 {
		t.Errorf("got %d log lines, want one", len(got))
	}
}

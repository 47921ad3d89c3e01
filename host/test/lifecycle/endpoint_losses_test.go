// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/pluginapi"
)

func TestPluginLossesAddUpAcrossRestartsAndShutdown(t *testing.T) {
	t.Run("default", func(t *testing.T) { testPluginLosses(t, false) })
	t.Run("lossy", func(t *testing.T) { testPluginLosses(t, true) })
}

func testPluginLosses(t *testing.T, lossy bool) {
	synctest.Test(t, func(t *testing.T) {
		var lost atomic.Pointer[pluginapi.LossCounter]
		q := rig.NewQueues()
		q.Configured = func(s pluginapi.Settings) error { lost.Store(s.Lost); return nil }
		var rules []host.Rule
		if lossy {
			rules = append(rules, host.Lossy())
		}
		s := rig.NewService(t)
		host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), rig.Acks, rules...)
		s.Serve(t)
		check := func(when string, want uint64) {
			t.Helper()
			synctest.Wait()
			if got := s.Health().Endpoints[0].Lost; got != want {
				t.Errorf("%s: Lost = %d, want %d", when, got, want)
			}
		}
		lost.Load().Add(3)
		check("after the first loss", 3)
		lost.Load().Add(4)
		check("within the report interval", 3)
		time.Sleep(time.Second)
		check("after the interval", 7)

		s.Crash("in")
		time.Sleep(time.Minute)
		lost.Load().Add(1)
		check("after a restart", 8)

		lost.Load().Add(2)
		s.Stop()
		err := s.Result(t)
		e, reported := errors.AsType[*host.AbandonedError](err)
		if lossy && err != nil || !lossy && (!reported || e.Subscriptions[0].Lost != 2) {
			t.Errorf("got %v, want a report of the 2 messages lost during shutdown, unless the subscription is lossy", err)
		}
		check("after shutdown", 10)
	})
}

// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

var errNoQueue = &core.Fault{Code: core.FaultNotFound, Message: "no such queue; create it"}

func TestStartupWarnsOfMissingDestinationsWithoutWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, s := new(topicBroker), rig.NewService(t)
		for _, name := range []string{"dead", "forward", "retry", "events", "in.copy"} {
			b.faults.Store(name, errNoQueue)
		}
		b.faults.Store("secret", &core.Fault{Code: core.FaultDenied, Message: "no permission"})
		e := b.attach(s, false)
		host.Handle(e.Subscription("orders"), rig.Acks, host.MaxAttempts(3), host.DeadLetterTo(e.To("dead")), host.RetryTo(e.To("retry")), host.Forward(e.To("forward")))
		host.Handle(e.Subscription("in"), rig.Acks, host.Forward(e.To("{name}.copy"), host.ForwardByTemplate()))
		for _, name := range []string{"events", "present", "secret", "silent"} {
			host.To[[]byte](s.Host, e.To(name))
		}
		s.Launch(t)
		synctest.Wait()
		if !s.Ready() {
			t.Fatal("the host waits for the check")
		}
		time.Sleep(time.Minute)
		for name, option := range map[string]string{"dead": "DeadLetterTo", "retry": "RetryTo", "forward": "Forward", "events": "To"} {
			if got := s.Log.Lines("WARN", "L-CHECK", name+"@e: no such queue", "option="+option, `fix="create it"`); len(got) != 1 {
				t.Errorf("got %q, want one warning about %s", got, name)
			}
		}
		if got := s.Log.Lines("no such queue"); len(got) != 4 || len(s.Log.Lines("WARN", "secret"))+len(s.Log.Lines("WARN", "silent")) > 0 {
			t.Error("a template or an inconclusive answer caused a warning")
		}
		s.ShutDown(t)
	})
}

func TestDestinationsOfAnOptionalEndpointAreCheckedOnceItIsUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, s := new(topicBroker), rig.NewService(t)
		b.faults.Store("dial", rig.Unavailable("no broker"))
		b.faults.Store("events", errNoQueue)
		host.To[[]byte](s.Host, b.attach(s, true).To("events"))
		s.Launch(t)
		time.Sleep(time.Second)
		b.faults.Delete("dial")
		time.Sleep(2 * time.Minute)
		if got := s.Log.Lines("events@e: no such queue"); len(got) != 1 {
			t.Errorf("got %q, want one warning", got)
		}
		s.ShutDown(t)
	})
}

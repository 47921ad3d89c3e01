// SPDX-License-Identifier: Apache-2.0

package lifecycle_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/pluginapi"
)

// freezingConn is a connection whose Close ignores its context.
type freezingConn struct {
	pluginapi.Conn
	thaw chan struct{}
}

func (c freezingConn) Close(ctx context.Context) ([]byte, error) {
	<-c.thaw
	return c.Conn.Close(ctx)
}

func wantUnresponsive(t *testing.T, err error) {
	t.Helper()
	e, ok := errors.AsType[*host.AbandonedError](err)
	if !ok || !e.Subscriptions[0].Unresponsive || !strings.Contains(err.Error(), "endpoint in: the plugin did not close in time") {
		t.Errorf("got %v, want an *AbandonedError that names the plugin", err)
	}
}

func TestFrozenTransportDelaysShutdownByAtMostTwoSeconds(t *testing.T) {
	const limit = 3 * time.Second
	for call, want := range map[string]time.Duration{
		"Close": limit + 200*time.Millisecond, "Publish": limit + 1500*time.Millisecond, "Connect": limit + 1500*time.Millisecond,
	} {
		t.Run(call, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q, thaw := rig.NewQueues(), make(chan struct{})
				defer close(thaw)
				q.Published = func(pluginapi.Outgoing) *pluginapi.Receipt { <-thaw; return nil }
				q.Connected = func(context.Context, []byte) error {
					if q.Subscriptions("orders") > 0 {
						<-thaw
					}
					return nil
				}
				if call != "Connect" {
					q.WrapConn = func(c pluginapi.Conn) pluginapi.Conn { return freezingConn{c, thaw} }
				}
				s := rig.NewService(t, host.WithDrainLimit(limit))
				host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), rig.Acks, host.Forward(rig.Dest("in", "next")))
				s.Serve(t)
				switch call {
				case "Publish":
					q.Put("orders", "one")
				case "Connect":
					s.Crash("in")
				}
				time.Sleep(time.Second)
				began := time.Now()
				s.Stop()
				wantUnresponsive(t, s.Result(t))
				if took := s.StopTook(began); took != want {
					t.Errorf("shutdown took %v, want %v", took, want)
				}
			})
		})
	}
}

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

// freezing is a transport whose Close ignores its context.
type freezing struct {
	*rig.Queues
	thaw chan struct{}
}

type freezingConn struct {
	pluginapi.Conn
	thaw chan struct{}
}

func (f freezing) Configure(pluginapi.Settings) (pluginapi.Endpoint, error) { return f, nil }

func (f freezing) Connect(ctx context.Context, resume []byte) (pluginapi.Conn, error) {
	c, err := f.Queues.Connect(ctx, resume)
	return freezingConn{c, f.thaw}, err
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
				var transport pluginapi.Transport = q
				if call != "Connect" {
					transport = freezing{q, thaw}
				}
				s := rig.NewService(host.WithDrainLimit(limit))
				host.Handle(s.Endpoint("in", host.Plugin{InProcess: transport}, nil).Subscription("orders"), rig.Retries, host.MaxAttempts(2))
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

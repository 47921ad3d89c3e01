// SPDX-License-Identifier: Apache-2.0

//go:build unix

package nats_test

import (
	"context"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/nats/settings"
)

func TestServiceWaitsWhileTheServerOfItsStreamIsUpgraded(t *testing.T) {
	t.Parallel()
	servers := natsbroker.StartCluster(t, 3)
	f := fixtureAt(t, servers[0].URL)
	f.createInCluster(onServer(f.name, 2))
	f.settings.URL = settings.URL(servers[1].URL + "," + servers[2].URL)
	s, e := f.service()
	s.Handle(e.Subscription(f.name, host.Options(options{Group: "g"})), servicetest.Always(nil))
	s.Start()
	s.AwaitRuns(1)
	s.Eventually("the message is acked", func() bool { return f.consumerInfo().NumAckPending == 0 })

	servers[2].Process.Signal(syscall.SIGUSR2) // SIGUSR2 starts the server's graceful shutdown (lame duck mode)
	waittest.Receive(t, servers[2].Process.Exited())
	s.AwaitDown(f.name, "offline")
	check(t, servers[2].Start())
	s.Eventually("the stream takes messages again", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := f.js.Publish(ctx, f.name, []byte("1"), jetstream.WithMsgID("1"))
		return err == nil
	})
	s.AwaitRuns(1)
	s.Eventually("the service is ready", s.Ready)
	s.Stop()
}

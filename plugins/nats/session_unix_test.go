// SPDX-License-Identifier: Apache-2.0

//go:build unix

package nats_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/tcpproxy"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/nats/settings"
)

func TestReadingStopsSteadilyWhileAcksAreDenied(t *testing.T) {
	t.Parallel()
	const users = `authorization { timeout: 60, users: [{user: shop, password: secret, permissions: {publish: {deny: "nothing"}}}] }`
	server := daemon.Start(t, natsbroker.Config{Extra: users}.Setup)
	logged := func(text string) int { return strings.Count(server.Output(), text) }
	replaceDenial := func(old, next string) {
		path, reloads := filepath.Join(server.Dir, "nats.conf"), logged("Reloaded server")
		config, err := os.ReadFile(path)
		check(t, err)
		check(t, os.WriteFile(path, bytes.Replace(config, []byte(old), []byte(next), 1), 0o600))
		server.Process.Signal(syscall.SIGHUP)
		waittest.Until(t, "the server has reloaded", func() bool { return logged("Reloaded server") > reloads })
	}
	f := fixtureAt(t, server.URL, natsgo.UserInfo("shop", "secret"))
	proxy := tcpproxy.Start(t, strings.TrimPrefix(server.URL, "nats://"), tcpproxy.Chunks)
	f.settings.URL = settings.URL("nats://shop:secret@" + proxy.Address())
	f.createStream(jetstream.StreamConfig{})
	s, in := f.service()
	s.Handle(in.Subscription(f.name, host.Options(options{Group: "g"})), servicetest.Always(nil))
	s.Start()

	replaceDenial("nothing", "$JS.ACK.>")
	f.produce("denied")
	servicetest.Expect(t, "runs", s.AwaitRuns(1), f.name+" 1 denied")
	s.AwaitDown(f.name, "may not publish to $JS.ACK.>")
	staysDown := func() {
		denials := logged("Publish Violation")
		s.Eventually("the permission is checked again", func() bool {
			if s.Ready() {
				t.Fatal("the service is ready while acks are denied")
			}
			return logged("Publish Violation") >= denials+2
		})
	}
	staysDown()
	f.produce("later")
	proxy.Cut()
	staysDown()
	s.NoMoreRuns()

	replaceDenial("$JS.ACK.>", "nothing")
	servicetest.Expect(t, "runs", s.AwaitRuns(1), f.name+" 1 later")
	s.Eventually("both messages are acked", func() bool { return s.Ready() && f.consumerInfo().AckFloor.Stream == 2 })
	s.Stop()
}

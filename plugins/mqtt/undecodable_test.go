// SPDX-License-Identifier: Apache-2.0

package mqtt_test

import (
	"strings"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/proxy"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// A message with a user property that is not UTF-8 is treated as undecodable. It reaches no handler and
// does not disturb the connection. Its dead letter keeps the valid properties.
func TestUnreadableUserProperty(t *testing.T) {
	t.Parallel()
	far := embed(t, false)
	p := proxy.Start(t, far.address)
	s := servicetest.New(t)
	in := s.Endpoint("in", host.Plugin{Name: "mqtt", Path: pluginPath(t)}, settingsFor(p.URL(), clientID))
	s.Handle(in.Subscription("t"), servicetest.Always(nil), host.DeadLetterTo(in.To("q")))
	reader := connectAs(t, "mqtt://"+far.address, "reader")
	q := reader.subscribe(registration(t, "q", settings.SubscribeOptions{}))
	s.Start()
	far.publishUnreadable("t", "x")
	far.publish("t", "y")
	servicetest.Expect(t, "runs", s.AwaitRuns(1), "t 1 y")
	dead := reader.receiveOne(q)
	if tenant, _ := dead.Message.Headers.Get("tenant"); string(dead.Message.Payload) != "x" || string(tenant) != "a" {
		t.Errorf("the dead letter is %q %v", dead.Message.Payload, dead.Message.Headers)
	}
	s.Stop()
	p.Await(proxy.ToServer, proxy.Disconnect, 1)
	if n := p.Count(proxy.ToServer, proxy.Puback); n != 2 || p.Accepted() != 1 {
		t.Errorf("%d acks, %d connections", n, p.Accepted())
	}
	if lines := s.Log.Lines("level=WARN", "code=L-DEC"); len(lines) != 1 || !strings.Contains(lines[0], "not UTF-8") {
		t.Errorf("logged %q\n%s", lines, s.Log)
	}
}

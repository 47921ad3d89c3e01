// SPDX-License-Identifier: Apache-2.0

package pulsar_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// withoutBroker gives s a real plugin process, and a port where nothing listens.
func withoutBroker(t *testing.T, s *servicetest.Service) (in *host.Endpoint, address string) {
	t.Helper()
	port, release, err := freeport.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = release() })
	address = fmt.Sprint("127.0.0.1:", port)
	set := settings.Settings{URL: settings.URL("pulsar://" + address), DefaultSubscription: sub, ConnectTimeout: core.Duration(100 * time.Millisecond)}
	return s.Endpoint("in", host.Plugin{Name: "pulsar", Path: pluginPath(t)}, set), address
}

func TestInvalidPolicyIsRefusedBeforeConnecting(t *testing.T) {
	t.Parallel()
	const volatile = "non-persistent://public/default/q"
	limit := func(dead string) []host.Rule {
		return []host.Rule{host.MaxAttempts(3), host.DeadLetterTo(core.Destination{Name: dead})}
	}
	for name, tt := range map[string]struct {
		newHost      func(*testing.T, ...host.Option) *servicetest.Service
		topic        string
		options      settings.SubscribeOptions
		rules        []host.Rule
		option, text string // the option and the text that the finding must contain
	}{
		"attempt limit alone":             {servicetest.NewLossy, "orders", settings.SubscribeOptions{}, []host.Rule{host.MaxAttempts(3)}, "DeadLetterTo", "orders"},
		"non-persistent dead letter":      {servicetest.New, "orders", settings.SubscribeOptions{}, limit(volatile), "DeadLetterTo", volatile},
		"pattern matches the dead letter": {servicetest.New, "public/default/orders-.*", settings.SubscribeOptions{Pattern: true}, limit("orders-dead"), "DeadLetterTo", "orders-dead"},
		"backoff reaches the ack timeout": {
			servicetest.NewLossy, "orders", settings.SubscribeOptions{AckTimeout: core.Duration(time.Minute)},
			[]host.Rule{host.Backoff(host.Exponential(time.Second, time.Minute))}, "ack_timeout", "Backoff",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := tt.newHost(t)
			in, _ := withoutBroker(t, s)
			s.Handle(in.Subscription(tt.topic, host.Options(tt.options)), servicetest.Always(nil), tt.rules...)
			s.ExpectRefused(tt.topic, tt.option, tt.text)
		})
	}
}

func TestStartupFailsAtTheConnectTimeout(t *testing.T) {
	t.Parallel()
	s := servicetest.New(t)
	in, address := withoutBroker(t, s)
	s.Handle(in.Subscription("orders"), servicetest.Always(nil))
	s.Launch()
	if e, ok := errors.AsType[*host.StartError](s.Wait()); !ok || !strings.Contains(e.Error(), address) {
		t.Errorf("got %v, want a startup error that names %s", s.Wait(), address)
	}
}

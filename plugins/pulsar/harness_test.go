// SPDX-License-Identifier: Apache-2.0

package pulsar_test

import (
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pulsar"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// broker is shared by all tests of the package. Each test uses its own topics.
var broker pulsarbroker.Shared

func TestMain(m *testing.M) {
	programtest.HideInstalled()
	broker.Main(m)
}

// offlineSettings returns settings for an endpoint that never connects.
func offlineSettings() settings.Settings {
	return settings.Settings{URL: "pulsar://127.0.0.1:1", DefaultSubscription: "shop"}
}

// configure configures an endpoint without a log.
func configure(t testing.TB, set settings.Settings) pluginapi.Endpoint {
	t.Helper()
	return servicetest.Configure(t, pulsar.New(), set, nil, nil)
}

// registration returns a registration with the given options.
func registration(t testing.TB, name string, o settings.SubscribeOptions) pluginapi.Registration {
	t.Helper()
	return pluginapi.Registration{Name: name, Options: servicetest.Options(t, o)}
}

// usage returns the Usage of a service with these subscriptions, and assigns their IDs.
func usage(rs ...pluginapi.Registration) pluginapi.Usage {
	for i := range rs {
		rs[i].ID = uint32(i)
	}
	return pluginapi.Usage{Registrations: rs}
}

// sub is the default subscription name.
const sub = "s"

func pluginPath(t *testing.T) string {
	t.Helper()
	return programtest.Path(t, "github.com/longshore-go/longshore/plugins/pulsar/longshore-transport-pulsar")
}

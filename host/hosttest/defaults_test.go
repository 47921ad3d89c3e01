// SPDX-License-Identifier: Apache-2.0

package hosttest

import (
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

func TestReplacedTransportKeepsItsTypicalCapabilities(t *testing.T) {
	inProcess := func(name string, typical *core.Capabilities) host.Plugin {
		return host.Plugin{InProcess: driver.Driver[struct{}]{Name: name, Typical: typical}.Transport()}
	}
	for name, tt := range map[string]struct {
		plugin host.Plugin
		want   core.Capabilities
	}{
		"declared":            {inProcess("other", new(CountingLease())), CountingLease()},
		"bundled, in process": {inProcess("nats", nil), NATS()},
		"kafka":               {host.Plugin{Name: "kafka"}, Kafka()},
		"file":                {host.Plugin{Name: "file"}, Group()},
		"mqtt":                {host.Plugin{Name: "mqtt"}, Session()},
		"pulsar":              {host.Plugin{Name: "pulsar"}, CountingTopic()},
		"zmq":                 {host.Plugin{Name: "zmq"}, Stream()},
		"unknown":             {host.Plugin{Name: "other"}, Queue()},
	} {
		if got := usualSource(tt.plugin); got != tt.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tt.want)
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

package inprocess

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/plugin/fallback"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file"
	"github.com/longshore-go/longshore/plugins/kafka"
	"github.com/longshore-go/longshore/plugins/mqtt"
	"github.com/longshore-go/longshore/plugins/nats"
	"github.com/longshore-go/longshore/plugins/pipe"
	"github.com/longshore-go/longshore/plugins/pulsar"
	"github.com/longshore-go/longshore/plugins/rabbitmq"
	"github.com/longshore-go/longshore/plugins/zmq"
)

func TestHosttestImitatesTheCloudEventsPrefixOfBundledTransports(t *testing.T) {
	for _, transport := range []pluginapi.Transport{file.New(), kafka.New(), mqtt.New(), nats.New(), pipe.New(), pulsar.New(), rabbitmq.New(), zmq.New()} {
		spec := transport.Describe()
		if diff := cmp.Diff(fallback.For(spec.Name).CloudEventsPrefix, spec.CloudEventsPrefix); diff != "" {
			t.Errorf("%s (-got +want):\n%s", spec.Name, diff)
		}
	}
}

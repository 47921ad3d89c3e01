// SPDX-License-Identifier: Apache-2.0

// Command relay copies readings from ZeroMQ to a stream file and to MQTT. With FAIL set, every attempt fails.
package main

import (
	"context"
	"errors"
	"log/slog"
	"os"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/service"
)

func main() {
	service.Service{Name: "relay", Journal: os.Getenv("JOURNAL"), Register: register}.Main()
}

func register(h *host.Host) {
	zmq := h.Endpoint("zmq", host.Plugin{Name: "zmq"}, map[string]any{"pattern": "queue", "bind": os.Getenv("ZMQ_BIND")})
	file := h.Endpoint("file", host.Plugin{Name: "file"}, map[string]any{"path": "readings.ss"})
	mqtt := h.Endpoint("mqtt", host.Plugin{Name: "mqtt"}, map[string]any{"url": os.Getenv("MQTT_URL")})
	archive := host.To[[]byte](h, file.To("readings"))
	store := func(ctx context.Context, m *host.Message[[]byte]) error {
		if os.Getenv("FAIL") == "" {
			_, err := archive.Publish(ctx, m.Value)
			return err
		}
		if m.Attempt() > 1 {
			slog.Info("retrying " + string(m.Value))
		}
		return errors.New("told to fail")
	}
	host.Handle(zmq.Subscription("readings"), store, host.Forward(mqtt.To("readings")))
}

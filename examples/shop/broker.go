// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"os"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	kafka "github.com/longshore-go/longshore/plugins/kafka/settings"
	postgres "github.com/longshore-go/longshore/plugins/postgres/settings"
)

// connect declares the shop's broker, which is its database unless KAFKA_BROKERS is set.
//
// The journal stores retries, the outbox and the inbox under the endpoint's name, so a shop must
// keep the name that it started with. Set SHOP_ENDPOINT to that name when you change the broker.
func connect(h *host.Host) *host.Endpoint {
	name := os.Getenv("SHOP_ENDPOINT")
	if brokers := os.Getenv("KAFKA_BROKERS"); brokers != "" {
		cluster := kafka.Settings{Brokers: brokers, AutoCreate: true}
		return h.Endpoint(cmp.Or(name, "kafka"), host.Plugin{Name: "kafka"}, cluster)
	}
	database := postgres.Settings{URL: core.NewSecret(os.Getenv("DATABASE_URL"))}
	return h.Endpoint(cmp.Or(name, "broker"), host.Plugin{Name: "postgres"}, database)
}

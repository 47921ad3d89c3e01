// SPDX-License-Identifier: Apache-2.0

//go:build integration && long && unix

package crash

import (
	"crypto/rand"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/kafkabroker"
	"github.com/longshore-go/longshore/internal/testkit/rabbitmqbroker"
)

func TestGuaranteesHoldOnPulsar(t *testing.T) {
	settings := object{"url": pulsar.Broker(t).URL()}
	testGuarantees(t, func(t *testing.T) source {
		return source{
			Plugin:         plugin(t, "pulsar"),
			Settings:       settings,
			Options:        object{"subscription": "service", "type": "shared"},
			OrderedOptions: object{"subscription": "service", "type": "failover"},
			Route:          core.RetryNack,
			sender:         settings,
		}
	})
}

func TestGuaranteesHoldOnRabbitMQ(t *testing.T) {
	testWithGroups(t, rabbitmqbroker.Config{}.Setup, func(t *testing.T, url string) source {
		settings := object{"url": url, "auto_create": true}
		// auto_create would choose a delivery limit that no test reaches, so set RabbitMQ's default of 20.
		return source{
			Plugin: plugin(t, "rabbitmq"), Settings: settings, Options: object{"delivery_limit": 20}, sender: settings,
			Route: core.RetryNack, LimitedDelay: true,
			// A quorum queue reorders messages that are returned repeatedly.
			OrderedOptions: object{"queue_type": "classic"}, keepsOrder: true,
		}
	})
}

func TestGuaranteesHoldOnKafka(t *testing.T) {
	testWithGroups(t, kafkabroker.Config{Partitions: 4}.Setup, func(t *testing.T, address string) source {
		settings := object{"brokers": address, "auto_create": true, "session_timeout": takeover}
		// Each round has its own group, so that its kills cause no rebalance in another round.
		return source{
			Plugin: plugin(t, "kafka"), Settings: settings, Options: object{"group": rand.Text()}, sender: settings, partitioned: true,
			Route: core.RetryLocal, // Kafka has no nack, and a copy would reach other consumer groups
		}
	})
}

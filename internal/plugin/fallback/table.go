// SPDX-License-Identifier: Apache-2.0

package fallback

import (
	"encoding/json"
	"strings"
)

// For returns the assumptions about the transport with the given name.
func For(name string) Transport {
	switch name {
	case "file":
		return Transport{Typical: new(Group())}
	case "kafka":
		return Transport{Typical: new(Kafka()), CloudEventsPrefix: new("ce_"), env: kafkaEnv}
	case "mqtt":
		return Transport{Typical: new(session()), CloudEventsPrefix: new("")}
	case "nats":
		return Transport{Typical: new(NATS())}
	case "pipe", "zmq":
		return Transport{Typical: new(stream())}
	case "postgres":
		return Transport{Typical: new(postgres()), OrdersOnRequest: true}
	case "pulsar":
		return Transport{Typical: new(sharedTopic())}
	case "rabbitmq":
		return Transport{Typical: new(RabbitMQ()), CloudEventsPrefix: new("cloudEvents:")}
	case "sqs":
		return Transport{Typical: new(sqs()), OrderedSuffix: ".fifo"}
	}
	return Transport{}
}

// kafkaEnv returns the AWS SDK's variables if the settings select IAM authentication, in any spelling
// that the transport accepts.
func kafkaEnv(settings []byte) []string {
	var kafka struct {
		SASL string `json:"sasl"`
	}
	_ = json.Unmarshal(settings, &kafka) // the plugin reports invalid settings
	if !strings.EqualFold(strings.ReplaceAll(kafka.SASL, "_", "-"), "aws-msk-iam") {
		return nil
	}
	return []string{"AWS_*"}
}

// SPDX-License-Identifier: Apache-2.0

package fallback

import (
	"encoding/json"
	"strings"

	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// For returns the assumptions about the transport with the given name.
func For(name string) Transport {
	const temporary = `{"temporary": true}`
	switch name {
	case "file":
		return Transport{
			Typical: new(Group()),
			Tools:   &transportpb.Tools{Identity: []string{"end_with_eos"}, Watches: []*transportpb.Watch{{}}, LocalFile: true},
			report:  completeFileReport,
		}
	case "kafka":
		return Transport{
			CloudEventsPrefix: new("ce_"),
			Typical:           new(Kafka()),
			Tools:             &transportpb.Tools{Watches: []*transportpb.Watch{{Options: temporary}}, Groups: []string{"group"}},
			env:               kafkaEnv,
		}
	case "mqtt":
		return Transport{
			CloudEventsPrefix: new(""),
			Typical:           new(session()),
			Tools: &transportpb.Tools{
				Identity:       []string{"client_id", "clean_start", "session_expiry", "will", "birth"},
				Settings:       `{"clean_start": true}`,
				Timeout:        "connect_timeout",
				Watches:        []*transportpb.Watch{{Names: "[+#]", Options: `{"filter": true}`}, {}},
				ImplicitTopics: true,
			},
			drops:  true,
			report: completeMQTTReport,
		}
	case "nats":
		return Transport{
			Typical:         new(NATS()),
			Tools:           &transportpb.Tools{Watches: []*transportpb.Watch{{Options: temporary}}, Groups: []string{"group"}},
			falseDuplicates: true,
		}
	case "pipe":
		return Transport{Typical: new(stream())}
	case "postgres":
		return Transport{Typical: new(postgres()), OrdersOnRequest: true}
	case "pulsar":
		return Transport{
			Typical: new(sharedTopic()),
			Tools: &transportpb.Tools{
				Identity: []string{"producer_name"},
				Timeout:  "connect_timeout",
				Groups:   []string{"subscription", "default_subscription"},
				Watches: []*transportpb.Watch{{
					Options: `{"subscription": "longshore-sub-{random}", "temporary": true, "type": "exclusive", "receiver_queue": 100}`,
				}},
			},
		}
	case "rabbitmq":
		return Transport{
			CloudEventsPrefix: new("cloudEvents:"),
			Typical:           new(RabbitMQ()),
			Tools: &transportpb.Tools{
				Watches:  []*transportpb.Watch{{Names: "^[^/]+/", Options: temporary}},
				WatchFix: "name EXCHANGE/KEY to watch through a temporary queue",
			},
		}
	case "sqs":
		return Transport{Typical: new(sqs()), OrderedSuffix: ".fifo"}
	case "zmq":
		return Transport{
			Typical: new(stream()),
			Tools:   &transportpb.Tools{Watches: []*transportpb.Watch{{}}, Sockets: true},
		}
	}
	return Transport{}
}

// kafkaEnv returns the AWS SDK's variables if the settings select IAM authentication, in any spelling
// that the transport accepts. Existing services rely on this, so it applies to new plugins too.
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

func completeFileReport(_ *transportpb.DescribeResponse, _ []byte, r *transportpb.RegistrationReport) {
	for _, p := range r.GetProfiles() {
		p.ContinuesCount = p.GetCounts() == transportpb.CountMode_COUNT_MODE_NATIVE
	}
}

func completeMQTTReport(d *transportpb.DescribeResponse, options []byte, r *transportpb.RegistrationReport) {
	if len(r.GetProfileNames()) == 0 {
		for _, p := range r.GetProfiles() {
			name := "QoS 1 and 2"
			if p.GetAck() == transportpb.AckMode_ACK_MODE_UNSPECIFIED {
				name = "QoS 0"
			}
			r.ProfileNames = append(r.ProfileNames, name)
		}
	}
	if d.GetPublishing().GetDrops() {
		return // a plugin that is new enough to declare Drops sets Exclusive itself
	}
	var mqtt struct {
		Group string `json:"group"`
	}
	err := json.Unmarshal(options, &mqtt)
	for _, p := range r.GetProfiles() {
		p.Exclusive = err == nil && mqtt.Group == ""
	}
}

// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
	"github.com/longshore-go/longshore/plugins/internal/queueid"
	"github.com/longshore-go/longshore/plugins/kafka/internal/login"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

// Name is the transport's name.
const Name = "kafka"

const (
	// batchOverhead is the part of max_message_size that is reserved for Kafka's framing.
	batchOverhead = 512
	// maxMessageSize is the highest value of max_message_size.
	maxMessageSize = 64 << 20
	// maxTopicLength is Kafka's limit on a topic name.
	maxTopicLength = 249
)

// transport implements [login.Transport].
type transport struct{ pluginapi.Transport }

// New returns the transport. It supports every login except Amazon MSK's IAM, which package mskiam adds.
func New() pluginapi.Transport { return transport{newTransport(nil)} }

// WithIAM returns a transport that gets AWS credentials from iam.
func (transport) WithIAM(iam login.IAMSource) pluginapi.Transport { return newTransport(iam) }

func newTransport(iam login.IAMSource) pluginapi.Transport {
	return driver.Driver[settings.Settings]{
		Name: Name, Version: "0.1.0",
		Capabilities: core.Capabilities{
			Ack: core.AckCumulative, Unsettled: core.UnsettledOnRebalance, Durable: true, Order: core.OrderPerScope, FansOut: true,
		},
		Publishing: core.Publishing{
			Confirms: core.ConfirmStored, Retains: core.RetainTransport, MaxBytes: maxMessageSize - batchOverhead, Compresses: true,
			Headers: core.HeadersNativeBytes, Repeats: true, HeaderOrder: true, Chains: true,
		},
		SubscriptionOptions: pluginapi.SchemaOf[settings.SubscribeOptions](),
		Seeks:               true,
		OriginFormat:        originFormat,
		CloudEventsPrefix:   new("ce_"),
		Tools:               &pluginapi.Tools{Watches: []pluginapi.Watch{{Options: `{"temporary": true}`}}, Groups: []string{"group"}},
		RetriesReads:        true,
		Dial: func(ctx context.Context, e driver.Endpoint[settings.Settings]) (driver.Session, error) {
			return dial(ctx, e, iam)
		},
		CheckSettings: func(s *settings.Settings) error { return checkSettings(s, iam) },
		CheckSource:   checkSource,
		CheckDestination: func(s *settings.Settings, name string, p *core.Publishing) error {
			p.MaxBytes = int64(s.MaxMessageSize) - batchOverhead
			p.Compresses = s.Compression != "none"
			return checkTopicName(name)
		},
	}.Transport()
}

func invalid(path, message, fix string) error {
	return &core.Fault{Code: core.FaultInvalid, Message: "configure kafka", Diagnostics: []core.Diagnostic{{Path: path, Message: message, Fix: fix}}}
}

func checkSettings(s *settings.Settings, iam login.IAMSource) error {
	brokers, err := parseBrokers(s.Brokers)
	switch {
	case err != nil:
		return err
	case s.Cert != "" && s.Key == "":
		return invalid("tls_key", "is required with tls_cert", "set both, even if one file holds both")
	case s.Cert == "" && s.Key != "":
		return invalid("tls_cert", "is required with tls_key", "set both, even if one file holds both")
	}
	return cmp.Or(login.Check(s, iam), brokers.checkProtocol(s))
}

func checkSource(s *settings.Settings, r pluginapi.Registration, source *driver.Source) error {
	o, _, err := parseOptions(r)
	source.Group, source.Queues = o.Group, queueIDs(s, o.Group, r.Name)
	if o.Temporary {
		// Use a unique group, because the subscription competes with no other for messages.
		source.Group, source.Queues = fmt.Sprint("temporary ", r.ID), nil
		source.Capabilities = core.Capabilities{Order: core.OrderPerScope, FansOut: true}
		source.Risks = []pluginapi.Finding{{
			Option: "temporary", Message: "a restart loses unacked messages, and those sent while the service is down", Fix: "replace it with a group",
		}}
	}
	return cmp.Or(checkTopicName(r.Name), err)
}

// queueIDs returns IDs that identify a consumer group on a topic, one for each bootstrap server.
func queueIDs(s *settings.Settings, group, topic string) (ids []string) {
	brokers, _ := parseBrokers(s.Brokers) // already validated by checkSettings
	for _, address := range brokers.addresses {
		ids = append(ids, queueid.New(address, group, topic))
	}
	return ids
}

// parseOptions returns a subscription's options and its start position.
func parseOptions(r pluginapi.Registration) (o settings.SubscribeOptions, start pluginapi.Position, err error) {
	switch err := r.Options.Bind(&o); {
	case err != nil:
		return o, start, err
	case o.Group == "" && !o.Temporary:
		return o, start, invalid("group", "is required", "name the consumer group, for example after the service")
	case o.Start == "end", o.Start == "latest", o.Start == "" && o.Temporary:
		return o, pluginapi.Position{Kind: pluginapi.PositionEnd}, nil
	case o.Start == "beginning", o.Start == "earliest", o.Start == "":
		return o, pluginapi.Position{Kind: pluginapi.PositionBeginning}, nil
	}
	at, err := time.Parse(time.RFC3339, o.Start)
	if err != nil {
		return o, start, invalid("start", fmt.Sprintf("%.80q is not a position", o.Start), "use beginning, end or a time such as 2026-01-31T08:00:00Z")
	}
	return o, pluginapi.Position{Kind: pluginapi.PositionTime, Time: at}, nil
}

func checkTopicName(name string) error {
	illegal := func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && r != '.' && r != '_' && r != '-'
	}
	if len(name) > maxTopicLength || name == "." || name == ".." || strings.ContainsFunc(name, illegal) {
		return invalid("name", fmt.Sprintf("%.80q is not a Kafka topic name", name), "use at most 249 ASCII letters, digits, dots, underscores and hyphens")
	}
	return nil
}

// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/backoff"
	pulsarlog "github.com/apache/pulsar-client-go/pulsar/log"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
)

const (
	pulsarPartitions = 3
	// pulsarTopicPath precedes a topic's name in the admin API.
	pulsarTopicPath = "/admin/v2/persistent/public/default/"
	// pulsarReader names the subscription that makes Pulsar retain a destination's messages.
	pulsarReader = "reader"
)

// pulsarDefaults restores the delays that other tests shorten.
var pulsarDefaults = []string{"activeConsumerFailoverDelayTimeMillis=1000", "brokerShutdownTimeoutMs=60000"}

// pulsarBroker has a source topic with shared subscriptions for the service and the native client. Its
// nodes are two brokers, of which one owns all topics. ZooKeeper and the bookie never fail.
type pulsarBroker struct{}

func (pulsarBroker) String() string { return "Pulsar" }

func (pulsarBroker) start(t *testing.T, _ daemon.Route) nodes {
	first, second := pulsarbroker.StartCluster(t, pulsarDefaults...)
	return daemons{pulsarNode(first), pulsarNode(second)}
}

// pulsarNode returns the broker's server, with the admin API's URL appended to its URL as a fragment.
func pulsarNode(b *pulsarbroker.Broker) *daemon.Server {
	node := b.Server()
	node.URL = b.URL() + "#" + b.WebURL()
	return node
}

func pulsarServiceURL(urls ...string) string {
	const scheme = "pulsar://"
	var hosts []string
	for _, url := range urls {
		service, _, _ := strings.Cut(url, "#")
		hosts = append(hosts, strings.TrimPrefix(service, scheme))
	}
	return scheme + strings.Join(hosts, ",")
}

func pulsarAdminURL(url string) string {
	_, admin, _ := strings.Cut(url, "#")
	return admin
}

// askPulsar sends a request to a node's admin API. It ignores "already exists" errors.
func askPulsar(ctx context.Context, url, method, path, body string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, pulsarAdminURL(url)+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if response.StatusCode >= http.StatusMultipleChoices && response.StatusCode != http.StatusConflict {
		return nil, fmt.Errorf("%s %s: %s: %s", method, path, response.Status, answer)
	}
	return answer, err
}

// createPulsar creates a partitioned topic with a subscription, because Pulsar keeps no messages without one.
func createPulsar(ctx context.Context, url, topic, subscription string) error {
	if _, err := askPulsar(ctx, url, http.MethodPut, pulsarTopicPath+topic+"/partitions", strconv.Itoa(pulsarPartitions)); err != nil {
		return err
	}
	_, err := askPulsar(ctx, url, http.MethodPut, pulsarTopicPath+topic+"/subscription/"+subscription, "")
	return err
}

func unloadPulsar(ctx context.Context, url, topic string) error {
	_, err := askPulsar(ctx, url, http.MethodPut, pulsarTopicPath+topic+"/unload", "")
	return err
}

func pulsarTopics(t topics) []string {
	return []string{t.source(), t.destination(serviceTeam), t.destination(bareTeam)}
}

func pulsarOptions(urls ...string) pulsar.ClientOptions {
	return pulsar.ClientOptions{URL: pulsarServiceURL(urls...), Logger: pulsarlog.DefaultNopLogger()}
}

// dialPulsar returns a client with short timeouts. By default, it would take over a minute to leave
// a frozen broker.
func dialPulsar(urls ...string) (pulsar.Client, error) {
	o := pulsarOptions(urls...)
	o.ConnectionTimeout, o.OperationTimeout, o.KeepAliveInterval = requestTimeout, requestTimeout, requestTimeout
	return pulsar.NewClient(o)
}

// steadyBackoff replaces the client's delays between reconnects, which grow to a minute.
type steadyBackoff struct{}

func newSteadyBackoff() backoff.Policy { return steadyBackoff{} }

func (steadyBackoff) Next() time.Duration       { return time.Second }
func (steadyBackoff) IsMaxBackoffReached() bool { return false }
func (steadyBackoff) Reset()                    {}

// pulsarProducerOptions chooses a message's partition by the digit that ends its key.
func pulsarProducerOptions(topic string) pulsar.ProducerOptions {
	route := func(m *pulsar.ProducerMessage, _ pulsar.TopicMetadata) int {
		return int(m.Key[len(m.Key)-1]-'0') % pulsarPartitions
	}
	return pulsar.ProducerOptions{Topic: topic, DisableBatching: true, MessageRouter: route, BackOffPolicyFunc: newSteadyBackoff}
}

// consumePulsar calls handle for each message, until ctx ends.
func consumePulsar(ctx context.Context, client pulsar.Client, topic, subscription string, kind pulsar.SubscriptionType, handle func(pulsar.ConsumerMessage)) error {
	consumer, err := client.Subscribe(pulsar.ConsumerOptions{Topic: topic, SubscriptionName: subscription, Type: kind, BackOffPolicyFunc: newSteadyBackoff})
	if err != nil {
		return err
	}
	defer consumer.Close()
	for {
		select {
		case m := <-consumer.Chan():
			handle(m)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (pulsarBroker) create(ctx context.Context, urls []string, t topics) error {
	for _, of := range teams {
		if err := createPulsar(ctx, urls[0], t.source(), t.group(of)); err != nil {
			return err
		}
		if err := createPulsar(ctx, urls[0], t.destination(of), pulsarReader); err != nil {
			return err
		}
	}
	return nil
}

// leader returns the owner of the topics.
func (pulsarBroker) leader(ctx context.Context, urls []string, t topics) (int, error) {
	answer, err := askPulsar(ctx, urls[0], http.MethodGet, "/lookup/v2/topic/persistent/public/default/"+t.source()+"-partition-0", "")
	if err != nil {
		return 0, err
	}
	var owner struct{ BrokerURL string }
	if err := json.Unmarshal(answer, &owner); err != nil {
		return 0, err
	}
	i := slices.IndexFunc(urls, func(url string) bool { return pulsarServiceURL(url) == owner.BrokerURL })
	if i < 0 {
		return 0, fmt.Errorf("topic %s has the unknown owner %q", t.source(), owner.BrokerURL)
	}
	return i, nil
}

// checkReplicas runs each broker's health check. Pulsar's brokers store no data, so none can lag behind.
func (pulsarBroker) checkReplicas(ctx context.Context, urls []string, _ topics) error {
	for _, url := range urls {
		if _, err := askPulsar(ctx, url, http.MethodGet, "/admin/v2/brokers/health", ""); err != nil {
			return err
		}
	}
	return nil
}

func (pulsarBroker) dial(url string, t topics) (producer, error) {
	client, err := dialPulsar(url)
	if err != nil {
		return producer{}, err
	}
	source, err := client.CreateProducer(pulsarProducerOptions(t.source()))
	if err != nil {
		client.Close()
		return producer{}, err
	}
	return producer{close: client.Close, publish: func(ctx context.Context, id int) error {
		_, err := source.Send(ctx, &pulsar.ProducerMessage{Key: strconv.Itoa(id % keys), Payload: payload(id)})
		return err
	}}, nil
}

// read acks nothing, so each call starts at the first message.
func (pulsarBroker) read(ctx context.Context, url string, t topics, found func(int)) error {
	client, err := dialPulsar(url)
	if err != nil {
		return err
	}
	defer client.Close()
	return consumePulsar(ctx, client, t.destination(serviceTeam), pulsarReader, pulsar.Exclusive, func(m pulsar.ConsumerMessage) {
		found(parseID(m.Payload()))
	})
}

func (pulsarBroker) configure(j job) (object, string, object) {
	settings := object{"url": pulsarServiceURL(j.URLs...)}
	if j.Role == "" { // partition trials omit the admin API, because they do not block its port
		settings["admin_url"] = pulsarAdminURL(j.URLs[0])
	}
	return settings, j.Topics.source(), object{"subscription": j.Topics.group(serviceTeam)}
}

func (pulsarBroker) forward(ctx context.Context, j job, forwarded func(int)) error {
	client, err := dialPulsar(j.URLs...)
	if err != nil {
		return err
	}
	defer client.Close()
	options := pulsarProducerOptions(j.Topics.destination(bareTeam))
	options.SendTimeout = -1 // the client then resends until a broker confirms
	destination, err := client.CreateProducer(options)
	if err != nil {
		return err
	}
	return consumePulsar(ctx, client, j.Topics.source(), j.Topics.group(bareTeam), pulsar.Shared, func(m pulsar.ConsumerMessage) {
		id := parseID(m.Payload())
		out := &pulsar.ProducerMessage{Key: strconv.Itoa(id % keys), Payload: m.Payload()}
		destination.SendAsync(ctx, out, func(_ pulsar.MessageID, _ *pulsar.ProducerMessage, err error) {
			if err == nil && m.Ack(m.Message) == nil {
				forwarded(id)
			}
		})
	})
}

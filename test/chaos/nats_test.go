// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
)

// natsBroker has a source stream with one consumer for the service and one for the native client. Both
// forward to a second stream, so their destinations have the same leader.
type natsBroker struct{}

func (natsBroker) String() string { return "NATS" }

func (natsBroker) start(t *testing.T, via daemon.Route) nodes {
	return daemons(natsbroker.StartClusterVia(t, clusterSize, via))
}

// dialNATS connects to the first server that answers. It pings often, because a default client would take
// minutes to leave a frozen server.
func dialNATS(urls ...string) (jetstream.JetStream, error) {
	conn, err := nats.Connect(strings.Join(urls, ","), nats.DontRandomize(), nats.PingInterval(requestTimeout), nats.MaxReconnects(-1))
	if err != nil {
		return nil, err
	}
	return jetstream.New(conn, jetstream.WithDefaultTimeout(requestTimeout))
}

func natsStreams(t topics) []jetstream.StreamConfig {
	return []jetstream.StreamConfig{
		{Name: t.source(), Replicas: clusterSize},
		{Name: t.destination(serviceTeam), Replicas: clusterSize, Subjects: []string{t.destination(serviceTeam), t.destination(bareTeam)}},
	}
}

func (natsBroker) create(ctx context.Context, urls []string, t topics) error {
	js, err := dialNATS(urls...)
	if err != nil {
		return err
	}
	defer js.Conn().Close()
	for _, config := range natsStreams(t) {
		if _, err := js.CreateStream(ctx, config); err != nil {
			return err
		}
	}
	return nil
}

func natsReplicas(ctx context.Context, urls []string, name string) (*jetstream.ClusterInfo, error) {
	js, err := dialNATS(urls...)
	if err != nil {
		return nil, err
	}
	defer js.Conn().Close()
	stream, err := js.Stream(ctx, name)
	if err != nil {
		return nil, err
	}
	return stream.CachedInfo().Cluster, nil
}

// leader returns the leader of the source stream.
func (natsBroker) leader(ctx context.Context, urls []string, t topics) (int, error) {
	info, err := natsReplicas(ctx, urls, t.source())
	if err != nil {
		return 0, err
	}
	for i := range urls {
		if natsbroker.ServerName(i) == info.Leader {
			return i, nil
		}
	}
	return 0, fmt.Errorf("stream %s has no leader", t.source())
}

func (natsBroker) checkReplicas(ctx context.Context, urls []string, t topics) error {
	for _, config := range natsStreams(t) {
		info, err := natsReplicas(ctx, urls, config.Name)
		if err != nil {
			return err
		}
		behind := slices.ContainsFunc(info.Replicas, func(p *jetstream.PeerInfo) bool { return !p.Current || p.Offline })
		if behind || info.Leader == "" || len(info.Replicas) < clusterSize-1 {
			return fmt.Errorf("a replica of stream %s is behind", config.Name)
		}
	}
	return nil
}

func (natsBroker) dial(url string, t topics) (producer, error) {
	js, err := dialNATS(url)
	if err != nil {
		return producer{}, err
	}
	return producer{close: js.Conn().Close, publish: func(ctx context.Context, id int) error {
		_, err := js.Publish(ctx, t.source(), payload(id))
		return err
	}}, nil
}

func (natsBroker) read(ctx context.Context, url string, t topics, found func(int)) error {
	js, err := dialNATS(url)
	if err != nil {
		return err
	}
	defer js.Conn().Close()
	name := t.destination(serviceTeam)
	consumer, err := js.CreateConsumer(ctx, name, jetstream.ConsumerConfig{FilterSubject: name, AckPolicy: jetstream.AckNonePolicy})
	if err != nil {
		return err
	}
	return fetchNATS(ctx, consumer, func(m jetstream.Msg) error {
		found(parseID(m.Data()))
		return nil
	})
}

// fetchNATS calls handle for each message, until ctx ends or something fails. Its pull requests expire
// quickly, so that a request lost in a leader election is soon replaced.
func fetchNATS(ctx context.Context, consumer jetstream.Consumer, handle func(jetstream.Msg) error) error {
	for ctx.Err() == nil {
		batch, err := consumer.Fetch(16, jetstream.FetchMaxWait(time.Second))
		if err != nil {
			return err
		}
		for m := range batch.Messages() {
			if err := handle(m); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

func (natsBroker) configure(j job) (object, string, object) {
	options := object{"group": j.Topics.group(serviceTeam)}
	if !j.Timed { // redeliver sooner if a delivery is lost in the election
		options["ack_wait"] = "5s"
	}
	return object{"url": strings.Join(j.URLs, ",")}, j.Topics.source(), options
}

func (natsBroker) forward(ctx context.Context, j job, forwarded func(int)) error {
	js, err := dialNATS(j.URLs...)
	if err != nil {
		return err
	}
	defer js.Conn().Close()
	creating, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	consumer, err := js.CreateConsumer(creating, j.Topics.source(), jetstream.ConsumerConfig{Durable: j.Topics.group(bareTeam)})
	if err != nil {
		return err
	}
	return fetchNATS(ctx, consumer, func(m jetstream.Msg) error {
		err := persist(ctx, func() error {
			_, err := js.Publish(context.Background(), j.Topics.destination(bareTeam), m.Data()) // without a deadline, the client uses its default timeout
			return err
		})
		if err != nil {
			return err
		}
		forwarded(parseID(m.Data()))
		return m.Ack()
	})
}

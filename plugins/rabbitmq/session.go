// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi/driver"
	"github.com/longshore-go/longshore/plugins/rabbitmq/settings"
)

// session holds two connections to one server: one to consume and one to publish. During a resource
// alarm the broker stops reading from connections that publish, so acks need a separate connection.
type session struct {
	settings   *settings.Settings
	log        *slog.Logger
	consuming  *connection
	publishing *connection
	blocked    atomic.Pointer[core.Fault] // set while the broker blocks publishing
	tasks      sync.WaitGroup             // goroutines that end once the connections are closed
	closing    chan struct{}
	sends      *driver.SendQueue[route, *publication]

	majority     majority
	stopWatching context.CancelFunc // ends watchCluster

	inspecting chan struct{} // guards inspector; a channel, so that waiting for it can be canceled
	inspector  *amqp.Channel // used for backlog queries, so that a failed query cannot close a consumer's channel

	// overfetched holds the IDs of the subscriptions whose prefetched messages the broker took back,
	// as it does at the consumer timeout. Their next consumer takes only what the host asks for.
	overfetched sync.Map
	bound       sync.Map // the queues whose bindings are restored periodically, as a set of *boundQueue

	mu      sync.Mutex
	senders map[route]*sender
	idle    []*sender                       // the senders with nothing in flight, least recently used first
	readers map[*driver.Subscription]string // the queue of each running Read
}

// dialer opens the sessions of a transport's endpoints.
type dialer struct {
	lostMajority sync.Map // maps each endpoint's settings to its majority.lost, which outlives a session
}

// dial connects to the first server that answers.
func (d *dialer) dial(ctx context.Context, e driver.Endpoint[settings.Settings]) (driver.Session, error) {
	servers, err := parseServers(e.Settings.URL)
	if err != nil {
		return nil, err
	}
	s := &session{
		settings: e.Settings, log: e.Logger, closing: make(chan struct{}), inspecting: make(chan struct{}, 1),
		senders: make(map[route]*sender), readers: make(map[*driver.Subscription]string),
	}
	s.sends = driver.NewSendQueue(s.sendBatch)
	lost, _ := d.lostMajority.LoadOrStore(e.Settings, new(atomic.Pointer[core.Fault]))
	s.majority.lost = lost.(*atomic.Pointer[core.Fault])
	var failures error
	for _, server := range servers {
		if err = s.open(ctx, server); err == nil {
			return s, nil
		}
		if failures != nil {
			err = fmt.Errorf("%w; %w", failures, err)
		}
		failures = err
	}
	return nil, failures
}

func (s *session) open(ctx context.Context, to server) (err error) {
	if s.consuming, err = connect(ctx, s.settings, to, "longshore consumer"); err != nil {
		return err
	}
	if s.publishing, err = connect(ctx, s.settings, to, "longshore publisher"); err != nil {
		s.consuming.close(ctx)
		return err
	}
	if err := s.awaitMajority(ctx, to); err != nil {
		s.consuming.close(ctx)
		s.publishing.close(ctx)
		return err
	}
	changes := s.publishing.NotifyBlocked(make(chan amqp.Blocking, 1))
	s.tasks.Go(func() {
		for change := range changes {
			var fault *core.Fault
			if change.Active {
				fault = transientf(core.FaultExhausted, "RabbitMQ has blocked publishing: %s; free memory or disk space on the broker", change.Reason)
			}
			s.blocked.Store(fault)
		}
	})
	watching, stop := context.WithCancel(context.WithoutCancel(ctx))
	s.stopWatching = stop
	s.tasks.Go(func() { s.watchCluster(watching, to) })
	return nil
}

// Ping returns an error if a connection is closed, the cluster has lost its majority or publishing is
// blocked. It does no I/O, because the client detects a dead connection with heartbeats.
func (s *session) Ping(context.Context) error {
	for _, c := range []*connection{s.consuming, s.publishing} {
		if err := c.err(); err != nil {
			return err
		}
	}
	if fault := cmp.Or(s.majority.lost.Load(), s.blocked.Load()); fault != nil {
		return fault
	}
	return nil
}

// AbortPublishes implements [pluginapi.PublishAborter]. Ping then makes the driver reconnect.
//
// During a resource alarm, the messages already wait on the broker's side of the connection. A
// reconnect would not recall them, and would interrupt the consumers that can end the alarm.
func (s *session) AbortPublishes(context.Context) error {
	if blocked := s.blocked.Load(); blocked != nil {
		return blocked
	}
	_ = s.publishing.socket.Close() // fails if it is already closed
	return nil
}

func (s *session) Close(ctx context.Context) error {
	close(s.closing)
	s.stopWatching()
	if s.blocked.Load() != nil {
		_ = s.publishing.socket.Close() // the broker would not read the request to close
	}
	s.tasks.Go(func() { s.consuming.close(ctx) })
	s.publishing.close(ctx)
	s.sends.Close()
	s.tasks.Wait()
	return nil
}

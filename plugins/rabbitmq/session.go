// SPDX-License-Identifier: Apache-2.0

package rabbitmq

import (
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

	inspecting chan struct{} // guards inspector; a channel, so that waiting for it can be canceled
	inspector  *amqp.Channel // used for backlog queries, so that a failed query cannot close a consumer's channel

	// overfetched holds the IDs of the subscriptions whose prefetched messages the broker took back,
	// as it does at the consumer timeout. Their next consumer takes only what the host asks for.
	overfetched sync.Map

	mu      sync.Mutex
	senders map[route]*sender
	readers map[*driver.Subscription]string // the queue of each running Read
}

// dial connects to the first server that answers.
func dial(ctx context.Context, e driver.Endpoint[settings.Settings]) (driver.Session, error) {
	servers, err := parseServers(e.Settings.URL)
	if err != nil {
		return nil, err
	}
	s := &session{
		settings: e.Settings, log: e.Logger, closing: make(chan struct{}), inspecting: make(chan struct{}, 1),
		senders: make(map[route]*sender), readers: make(map[*driver.Subscription]string),
	}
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
	return nil
}

// Ping returns an error if a connection is closed or publishing is blocked. It does no I/O, because
// the client detects a dead connection with heartbeats and closes it.
func (s *session) Ping(context.Context) error {
	for _, c := range []*connection{s.consuming, s.publishing} {
		if err := c.err(); err != nil {
			return err
		}
	}
	if fault := s.blocked.Load(); fault != nil {
		return fault
	}
	return nil
}

func (s *session) Close(ctx context.Context) error {
	s.mu.Lock()
	close(s.closing)
	s.mu.Unlock()
	if s.blocked.Load() != nil {
		_ = s.publishing.socket.Close() // the broker would not read the request to close
	}
	s.tasks.Go(func() { s.consuming.close(ctx) })
	s.publishing.close(ctx)
	s.tasks.Wait()
	return nil
}

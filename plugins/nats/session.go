// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
	"github.com/longshore-go/longshore/plugins/internal/abortive"
	"github.com/longshore-go/longshore/plugins/nats/settings"
)

const (
	connectTimeout = 5 * time.Second  // the timeout for connecting to one server
	requestTimeout = 10 * time.Second // the timeout for a JetStream API request
	confirmTimeout = 30 * time.Second // the timeout for a publish confirmation
)

// session is one connection to a NATS server. The client's automatic reconnect is disabled. The
// driver calls dial again instead, which picks up rotated credentials.
type session struct {
	settings   *settings.Settings
	log        *slog.Logger
	instanceID string
	lost       *pluginapi.LossCounter

	socket net.Conn
	conn   *nats.Conn
	js     jetstream.JetStream
	// inbox is a subscription that receives nothing. It checks the permission to use inboxes, lets Settle
	// send acks on this connection, and reserves a subscription slot for the publisher.
	inbox     *nats.Subscription
	overLimit atomic.Bool // the server has refused a subscription because there are too many

	ctx  context.Context //nolint:containedctx // canceled when the connection is lost or closed
	fail context.CancelCauseFunc

	denials    denials
	ackDenials *ackDenials
	openings   *openings
	deletions  deletions
	publisher  publisher
	quorum     quorum // tracks whether the cluster has a leader; only Ping uses it
}

// dialerFunc adapts a function to nats.CustomDialer.
type dialerFunc func(network, address string) (net.Conn, error)

func (f dialerFunc) Dial(network, address string) (net.Conn, error) { return f(network, address) }

func dial(ctx context.Context, e driver.Endpoint[settings.Settings], denied *ackDenials, opened *openings) (driver.Session, error) {
	s := &session{settings: e.Settings, log: e.Logger, instanceID: e.InstanceID, lost: e.Lost, ackDenials: denied, openings: opened}
	s.ctx, s.fail = context.WithCancelCause(context.Background())
	s.publisher.init(s)
	if err := s.connect(ctx); err != nil {
		return nil, err
	}
	var err error
	s.js, err = newJetStream(s.conn, s.settings, append(s.publisher.options(), jetstream.WithDefaultTimeout(requestTimeout))...)
	if err == nil {
		err = s.checkInbox(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close(ctx))
	}
	if limit := s.conn.MaxPayload(); limit != s.settings.MaxPayload {
		s.log.Warn("max_payload differs from the server's, so large messages and their dead letters may be refused; set it to the server's value",
			"max_payload", s.settings.MaxPayload, "server", limit)
	}
	return s, nil
}

func (s *session) connect(ctx context.Context) error {
	servers, err := parseServers(s.settings.URL)
	if err != nil {
		return err
	}
	login, err := loginOption(s.settings)
	if err != nil {
		return err
	}
	options, err := tlsOptions(s.settings)
	if err != nil {
		return err
	}
	// The client takes no context, so closing its socket is the only way to interrupt it.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var dialErr error
	keepSocket := func() bool { return false }
	dialer := dialerFunc(func(_, address string) (net.Conn, error) {
		dialing, cancel := context.WithTimeout(ctx, connectTimeout)
		defer cancel()
		socket, err := abortive.Dial(dialing, address)
		dialErr = err
		if err == nil {
			s.socket, keepSocket = socket, context.AfterFunc(ctx, func() { _ = socket.Close() })
		}
		return socket, err
	})
	s.conn, err = nats.Connect(servers.forClient(), append(options, login,
		nats.CustomInboxPrefix(strings.TrimSuffix(inboxPrefix(s.settings), ".")),
		nats.Name("longshore"), nats.NoReconnect(), nats.Timeout(connectTimeout), nats.SetCustomDialer(dialer), nats.SkipHostLookup(),
		nats.ErrorHandler(s.handleError),
		nats.ClosedHandler(func(conn *nats.Conn) {
			s.fail(fmt.Errorf("lost the connection to %v: %w", s.settings.URL, cmp.Or(conn.LastError(), nats.ErrConnectionClosed)))
		}))...)
	if errors.Is(err, nats.ErrNoServers) {
		err = cmp.Or(dialErr, err)
	}
	if err != nil {
		return connectError(s.settings, err)
	}
	keepSocket()
	return nil
}

// Ping implements [driver.Pinger]. It returns a fault while the cluster has no JetStream leader.
func (s *session) Ping(ctx context.Context) error {
	// If the server stops reading, a blocked write blocks all other client calls. Close the socket
	// at the deadline to unblock them.
	defer context.AfterFunc(ctx, func() {
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			s.fail(fmt.Errorf("%v does not answer", s.settings.URL))
			_ = s.socket.Close()
		}
	})()
	if err := s.flush(ctx); err != nil {
		return err
	}
	if f := s.checkSubscriptionLimit(); f != nil {
		return errors.New(f.Message) // a plain error causes a reconnect, the only way to restore the subscription
	}
	return s.quorum.check(ctx, s)
}

// flush waits until the server has read everything that was sent.
func (s *session) flush(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	err := s.conn.FlushWithContext(ctx)
	if err != nil {
		err = fmt.Errorf("ping %v: %w", s.settings.URL, cmp.Or(s.conn.LastError(), err))
	}
	return cmp.Or(context.Cause(s.ctx), err)
}

// Close implements [driver.Session].
func (s *session) Close(context.Context) error {
	s.fail(nats.ErrConnectionClosed)
	// Close the socket first, because the client's Close writes to it and could block. Nothing is
	// lost: verdicts have been flushed and publishes confirmed by now.
	_ = s.socket.Close() // fails if the client has already closed it
	s.conn.Close()
	s.publisher.close()
	return nil
}

// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

// session runs non-blocking commands. Each consumer has its own connection for blocking reads.
type session struct {
	settings  *settings
	client    *redis.Client
	connected bool
	durable   bool // pending entries survive a server restart
}

// dial connects, and checks the server's version and persistence.
func dial(ctx context.Context, e driver.Endpoint[settings]) (driver.Session, error) {
	s := &session{settings: e.Settings, client: redis.NewClient(e.Settings.clientOptions())}
	info := s.client.InfoMap(ctx, "server", "persistence")
	err, version := s.classify(info.Err()), info.Item("Server", "redis_version")
	major, _, _ := strings.Cut(version, ".")
	if n, _ := strconv.Atoi(major); n > 0 && n < 7 {
		err = &core.Fault{Code: core.FaultUnsupported, Message: "redis at " + s.settings.Address + " is version " + version + "; it must be 7.0 or newer"}
	}
	if err != nil {
		_ = s.client.Close()
		return nil, err
	}
	s.connected, s.durable = true, s.settings.Durable && info.Item("Persistence", "aof_enabled") == "1"
	if s.settings.Durable && !s.durable {
		e.Logger.Warn("ignoring durable: the server has no append-only file; set appendonly yes")
	}
	return s, nil
}

// clientOptions disables client retries: a repeated publish would create a duplicate,
// and a repeated ack would look stale.
func (s *settings) clientOptions() *redis.Options {
	o := &redis.Options{
		Network: "tcp", Addr: s.Address, Username: s.Username, Password: s.Password.Reveal(), DB: s.DB,
		Protocol: 2, MaxRetries: -1, DialerRetries: 1, ContextTimeoutEnabled: true, DisableIdentity: true,
		DialTimeout: time.Duration(s.Timeout), ReadTimeout: time.Duration(s.Timeout), WriteTimeout: time.Duration(s.Timeout),
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
	}
	if path, ok := strings.CutPrefix(s.Address, "unix:"); ok {
		o.Network, o.Addr = "unix", path
	}
	if s.TLS {
		o.TLSConfig = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	return o
}

// Send adds all messages in one round trip, in order.
func (s *session) Send(ctx context.Context, msgs []pluginapi.Outgoing, done func(i int, r pluginapi.Receipt)) {
	pipe := s.client.Pipeline()
	adds := make([]*redis.StringCmd, len(msgs))
	for i, m := range msgs {
		adds[i] = pipe.XAdd(ctx, &redis.XAddArgs{Stream: m.Message.Name, Values: fieldsOf(m.Message)})
	}
	_, failed := pipe.Exec(ctx)
	for i, add := range adds {
		id, err := add.Result()
		if id == "" { // go-redis sets no error on the commands if the login fails
			err = cmp.Or(err, failed, errReply)
		}
		receipt := driver.Receipt(s.classify(err))
		receipt.Position = []byte(id)
		done(i, receipt)
	}
}

// Ping notices an outage while nothing is read or sent.
func (s *session) Ping(ctx context.Context) error { return s.classify(s.client.Ping(ctx).Err()) }

// Close leaves unacked entries pending. They are redelivered when their hold expires.
func (s *session) Close(context.Context) error { return s.client.Close() }

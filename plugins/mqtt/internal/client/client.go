// SPDX-License-Identifier: Apache-2.0

// Package client keeps a connection to an MQTT broker. Each connection is a [Link]
// with its own paho.Client. The [Handler] holds the session state.
//
// It does not use autopaho, because the session must finish with one connection
// before the next starts, and must be restored before any packet is read.
package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"syscall"
	"time"

	"github.com/eclipse/paho.golang/paho"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/base/syserr"
	"github.com/longshore-go/longshore/plugins/internal/certdate"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

const (
	defaultConnectTimeout = 30 * time.Second
	// flapping is the number of short-lived connections in a row after which we suspect that another client
	// uses our client id. Mosquitto 2.0 closes the evicted connection without giving a reason.
	flapping = 5
	// flappingFactor multiplies the maximum reconnect delay while connections keep dropping. The result
	// stays below the time that a publish waits for a connection.
	flappingFactor = 3
	// warnInterval is the minimum time between repeats of a warning.
	warnInterval = 30 * time.Second
)

// Client connects to a broker and reconnects until it is closed.
type Client struct {
	config Config
	times  times
	life   context.Context // canceled by Close
	stop   context.CancelFunc
	up     chan struct{} // closed when the first link is up
	done   chan struct{} // closed when the client has stopped

	mu        sync.Mutex
	started   bool
	closeCode byte  // the reason code of the final DISCONNECT; set before life is canceled
	link      *Link // the latest link

	// Only the goroutine in Client.run uses the fields below, until the done channel is closed.
	address    Address
	password   []byte // the password used in the latest connection attempt
	links      uint64 // the number of successful connections so far
	shortLived int    // consecutive connections that the broker dropped early
	failures   int    // failed attempts since the last warning
	lastErr    error
	final      *core.Fault

	warnedFailure  map[string]time.Time // when each kind of failure was last logged, keyed by its advice text
	warnedFlapping time.Time
}

// New returns a client that is not yet connected.
func New(config Config) *Client {
	config.ConnectTimeout = cmp.Or(config.ConnectTimeout, defaultConnectTimeout)
	config.Log = cmp.Or(config.Log, slog.New(slog.DiscardHandler))
	config.Connect.Properties = cmp.Or(config.Connect.Properties, &paho.ConnectProperties{})
	c := &Client{config: config, times: defaultTimes(), address: config.Addresses[0], up: make(chan struct{}), done: make(chan struct{})}
	if config.LowLatency {
		c.times.readPause = 0
	}
	c.warnedFailure = map[string]time.Time{}
	c.life, c.stop = context.WithCancel(context.Background())
	return c
}

// Start waits for the first connection. It gives up shortly before ctx's deadline,
// so that the caller learns the cause. The error is a *core.Fault or [ErrClosed].
func (c *Client) Start(ctx context.Context) error {
	if end, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, end.Add(-min(time.Until(end)/10, time.Second)))
		defer cancel()
	}
	c.mu.Lock()
	again := c.started
	c.started = true
	c.mu.Unlock()
	if again {
		return ErrClosed
	}
	go c.run()
	select {
	case <-c.up:
		return nil
	case <-c.done:
	case <-ctx.Done():
		_ = c.Close(context.WithoutCancel(ctx))
	}
	switch {
	case c.final != nil:
		return c.final
	case ctx.Err() != nil:
		return c.unreachable(context.Cause(ctx))
	}
	return ErrClosed
}

// Close flushes buffered packets and disconnects without triggering the will. If
// ctx ends first, it cuts the connection. The Handler must not call it.
func (c *Client) Close(ctx context.Context) error { return c.close(ctx, packet.CodeSuccess) }

// CloseWithWill is like Close, but asks the broker to publish the will.
func (c *Client) CloseWithWill(ctx context.Context) error { return c.close(ctx, packet.CodeWithWill) }

func (c *Client) close(ctx context.Context, code byte) error {
	c.mu.Lock()
	if c.life.Err() == nil {
		c.closeCode = code
		c.stop()
	}
	if !c.started {
		c.started = true
		close(c.done)
	}
	l := c.link
	c.mu.Unlock()
	select {
	case <-c.done:
		return nil
	case <-ctx.Done():
	}
	unsent := 0
	if l != nil {
		unsent = l.Waiting()
		l.cut(ErrClosed)
	}
	<-c.done
	if unsent > 0 {
		return fault.Permanent(core.FaultTimeout, "%s: disconnect timed out with %d unsent bytes", c.name(), unsent)
	}
	return nil
}

func (c *Client) run() {
	defer close(c.done)
	addresses := c.config.Addresses
	delays := backoff.Sequence{First: c.times.backoffFirst, Jitter: 0.5, Stable: c.times.stable}
	refusals := 0 // consecutive addresses that failed permanently
	for attempt := 0; ; attempt++ {
		c.address = addresses[attempt%len(addresses)]
		l, err := c.connect()
		if err == nil {
			began := time.Now()
			refusals, err = 0, c.serve(l)
			delays.ResetIfStable(time.Since(began))
			c.detectFlapping(time.Since(began), err)
		}
		if c.life.Err() != nil {
			return
		}
		f := c.diagnose(err)
		// Give up once every address has failed permanently. Give up at once if a TLS or password file is unusable,
		// or after a session takeover, where connecting to another node would evict the other client.
		if f.Transient {
			refusals = 0
		} else {
			refusals++
			if refusals == len(addresses) || f.Code == core.FaultConflict || is[*core.Fault](err) {
				f.Transient = certdate.Invalid(err) // the host decides whether to wait for the certificate to become valid
				c.final = f
				if c.links > 0 {
					c.config.Handler.Fatal(f)
				}
				return
			}
		}
		c.lastErr = fmt.Errorf("%s: %w", c.name(), err)
		if l == nil {
			c.reportFailure(f)
		}
		delays.Limit = c.times.backoffLast
		if l != nil && c.shortLived >= flapping {
			delays.Limit *= flappingFactor
		}
		if !backoff.Sleep(c.life, delays.Next()) {
			return
		}
	}
}

// reportFailure passes a failed reconnect to the Handler. It logs each kind of failure at once, and then
// at most once per warnInterval.
func (c *Client) reportFailure(f *core.Fault) {
	if c.links > 0 {
		c.config.Handler.Retrying(f)
	}
	c.failures++
	if fix := f.Diagnostics[0].Fix; time.Since(c.warnedFailure[fix]) >= warnInterval {
		c.log(slog.LevelWarn, "MQTT connection failed, retrying", "reason", f.Error(), "attempts", c.failures)
		c.warnedFailure[fix], c.failures = time.Now(), 0
	}
}

// connect makes one connection attempt.
func (c *Client) connect() (*Link, error) {
	request, err := c.config.connectPacket(c.links > 0)
	if err != nil {
		return nil, err
	}
	c.password = request.Password
	timeout := c.config.ConnectTimeout / time.Duration(len(c.config.Addresses))
	ctx, cancel := context.WithTimeoutCause(c.life, timeout, fmt.Errorf("not connected within %v: %w", timeout, context.DeadlineExceeded))
	defer cancel()
	s, err := c.dial(ctx)
	if err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	l := newLink(c.links+1, s, request, c.config.Handler, c.times)
	defer context.AfterFunc(ctx, func() {
		if c.life.Err() == nil {
			l.cut(context.Cause(ctx))
			return
		}
		// The broker may have stored the will already, so send DISCONNECT instead of cutting the link.
		l.disconnect(ErrClosed, c.closeCode)
		l.cutAfter(c.times.abort, ErrClosed)
	})()
	if err := l.handshake(); err != nil {
		return nil, err
	}
	c.links++
	return l, nil
}

// serve runs l until it ends, and returns the reason.
func (c *Client) serve(l *Link) error {
	c.mu.Lock()
	c.link = l
	c.mu.Unlock()
	defer context.AfterFunc(c.life, func() { l.disconnect(ErrClosed, c.closeCode) })()

	c.config.Handler.Up(l)
	c.logConnected(l)
	if l.number == 1 {
		close(c.up)
	}
	close(l.ready)
	err := l.wait()

	c.mu.Lock()
	c.link = nil
	c.mu.Unlock()
	if !errors.Is(err, ErrClosed) {
		// Log at debug level, because the host already warns about a lost connection.
		c.log(slog.LevelDebug, "MQTT connection lost", "reason", err)
		c.warnedFailure[unreachableAdvice.fix], c.failures = time.Now(), 0
	}
	c.config.Handler.Down(l, err)
	return err
}

func (c *Client) logConnected(l *Link) {
	level, msg := slog.LevelInfo, "MQTT connected again: session lost"
	switch {
	case l.number == 1 && l.present:
		msg = "MQTT connected: session resumed"
	case l.number == 1:
		msg = "MQTT connected: new session"
	case l.present:
		msg = "MQTT connected again: session resumed"
	case l.limits.SessionExpiry > 0:
		level, msg = slog.LevelWarn, "MQTT connected again: session lost, including its queued messages"
	}
	if level == slog.LevelInfo && c.shortLived >= flapping {
		level = slog.LevelDebug
	}
	c.log(level, msg, "client_id", c.config.Connect.ClientID)
}

func (c *Client) detectFlapping(uptime time.Duration, err error) {
	dropped := errors.Is(err, ErrLost) || syserr.Is(err, syscall.ECONNRESET, syscall.EPIPE)
	if uptime >= c.times.stable || !dropped {
		c.shortLived = 0
		return
	}
	c.shortLived++
	if c.shortLived >= flapping && time.Since(c.warnedFlapping) >= warnInterval {
		c.warnedFlapping = time.Now()
		c.log(slog.LevelWarn, "MQTT connections keep dropping: is another client connected under this client_id?",
			"client_id", c.config.Connect.ClientID, "connections", c.shortLived, "reason", err)
	}
}

func (c *Client) log(level slog.Level, msg string, args ...any) {
	c.config.Log.With("server", c.address.String()).Log(context.Background(), level, msg, args...)
}

func (c *Client) name() string {
	return fmt.Sprintf("MQTT client %q at %s", c.config.Connect.ClientID, c.address)
}

// SPDX-License-Identifier: Apache-2.0

// Package client configures pulsar-client-go and adds what a plugin needs around
// it: cancelable calls, structured errors and the connection state.
package client

import (
	"cmp"
	"context"
	"log/slog"
	"runtime/debug"
	"sync"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"
	libbackoff "github.com/apache/pulsar-client-go/pulsar/backoff"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/topic"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

const (
	// keepAlive is the ping interval. The library drops a connection after two silent intervals.
	keepAlive = 7500 * time.Millisecond
	// closeTimeout bounds the wait for a broker to confirm a close.
	closeTimeout = 5 * time.Second
	// maxBackoff is the longest delay between attempts to reach a broker.
	maxBackoff = 5 * time.Second
)

// Client is a connected pulsar-client-go client. It is safe for concurrent use.
type Client struct {
	lib.Client
	Settings *settings.Settings
	Log      *slog.Logger
	Link     *Link
	Admin    *Admin

	ctx      context.Context
	cancel   context.CancelCauseFunc
	events   *observer
	listing  chan struct{} // a semaphore that allows one Topics call at a time
	redialer sync.WaitGroup
}

// Connect returns a client once a broker has accepted a connection. It retries
// temporary failures until connect_timeout.
func Connect(ctx context.Context, address Address, s *settings.Settings, log *slog.Logger, lost *pluginapi.LossCounter) (*Client, error) {
	info, _ := debug.ReadBuildInfo()
	checkVersion(log, info)
	c := &Client{Settings: s, Log: log, listing: make(chan struct{}, 1)}
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	c.Link = newLink(log.With("server", address.String()), c.cancel)
	c.events = &observer{settings: s, log: log, link: c.Link, guard: guard{log: log, lost: lost}}
	if s.OAuth2 != nil {
		c.events.tokens = &tokenSource{ctx: c.ctx, settings: s.OAuth2, timeout: time.Duration(s.OperationTimeout)}
	}
	err := c.open(address)
	if err != nil {
		c.cancel(err)
		return nil, err
	}
	c.redialer.Go(c.redial)
	ctx, cancel := context.WithTimeout(ctx, time.Duration(s.ConnectTimeout))
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()
	if !c.Link.Await(ctx, true) {
		err := fault.Wrap(address.String(), cmp.Or(context.Cause(c.ctx), error(c.Link.Fault())))
		c.Shutdown(ctx)
		return nil, err
	}
	return c, nil
}

func (c *Client) open(address Address) error {
	s := c.Settings
	o := lib.ClientOptions{
		URL:                     address.String(),
		ListenerName:            s.ListenerName,
		OperationTimeout:        time.Duration(s.OperationTimeout),
		RequestRetryMaxBackoff:  maxBackoff,
		ConnectionTimeout:       keepAlive,
		KeepAliveInterval:       keepAlive,
		MaxConnectionsPerBroker: s.Connections,
		ConnectionMaxIdleTime:   -1, // closing an idle connection would look like an outage
		MemoryLimitBytes:        -1, // the host bounds unconfirmed publishes
		Logger:                  &logger{observer: c.events},
		MetricsCardinality:      lib.MetricsCardinalityNone, // labelled metrics are never freed
		MetricsRegisterer:       closeHook{closed: c.Link.closed},
	}
	err := configureTLS(&o, s)
	if err != nil {
		return err
	}
	login, err := newCredentials(c.ctx, s, c.events.tokens)
	if err != nil {
		return err
	}
	o.Authentication, c.Admin = login, newAdmin(login)
	c.Client, err = lib.NewClient(o)
	if err != nil {
		return err
	}
	c.events.sockets.attach(c.Client)
	return nil
}

// redial sends requests while there is no connection, because the library dials only on demand.
func (c *Client) redial() {
	// Looking up a partition never creates a topic. Only the connection attempt matters, not the result.
	const probe = "longshore-probe-partition-0"
	delays := Backoff()
	for c.Link.Await(c.ctx, false) {
		go func() { _, _ = c.TopicPartitions(probe) }() // returns within operation_timeout
		if backoff.Sleep(c.ctx, delays.Next()) && c.Link.Up() {
			delays.Reset()
		}
	}
}

// ResetConnections closes all connections and discards their unsent data. Consumers and producers
// then reconnect.
func (c *Client) ResetConnections() error { return c.events.sockets.reset() }

// Context is canceled at shutdown, or when brokers reject the first connection.
// Its cause gives the reason.
func (c *Client) Context() context.Context { return c.ctx }

// ProducerRefusal returns the fault if a producer for n failed to reconnect because a broker refused it,
// and otherwise nil. Call it from the producer's backoff policy.
func (c *Client) ProducerRefusal(n topic.Name) *core.Fault {
	denial, _ := c.events.denials.LoadAndDelete(n.Base())
	why, _ := denial.(*core.Fault)
	return cmp.Or(why, c.Link.Rejection())
}

// OnForbiddenMessage sets the function that is called when a broker refuses a message because of a
// policy of its topic. f must not block.
func (c *Client) OnForbiddenMessage(f func(topic.Name, *core.Fault)) { c.events.onForbidden.Store(&f) }

// OnDisconnect calls f as soon as the consumer with these options loses its broker, until ctx is
// done. f must not block. The library's own reaction can come an operation_timeout later, because
// it first waits for the answer to a request in flight.
//
// byBroker means that the broker has closed the consumer, as it does for a seek or an unload.
func (c *Client) OnDisconnect(ctx context.Context, o *lib.ConsumerOptions, f func(byBroker bool)) {
	w := &consumerWatch{o.Topic, o.SubscriptionName, o.Name, f}
	c.events.consumers.Store(w, nil)
	context.AfterFunc(ctx, func() { c.events.consumers.Delete(w) })
}

// MaxMessageSize returns the largest message size that a broker has announced.
func (c *Client) MaxMessageSize() int { return int(c.events.maxMessageSize.Load()) }

// Shutdown closes all connections.
func (c *Client) Shutdown(ctx context.Context) {
	c.Link.stop()
	c.cancel(fault.Closed("use the Pulsar client"))
	c.redialer.Wait()
	c.Admin.transport.CloseIdleConnections()
	c.Dispose(ctx, c.Client)
}

// Dispose closes a library object. Close cannot be canceled and blocks during an outage, so a slow
// call finishes in the background.
func (c *Client) Dispose(ctx context.Context, object interface{ Close() }) {
	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	go func() {
		defer cancel()
		object.Close()
	}()
	c.Link.Await(ctx, false)
}

// Call runs a blocking library call, and returns early if ctx is done. The call then
// finishes in the background, and its result is closed if it can be.
func Call[T any](ctx context.Context, call func() (T, error)) (T, error) {
	var result, zero T
	if ctx.Err() != nil {
		return zero, context.Cause(ctx)
	}
	done := make(chan error)
	go func() {
		var err error
		result, err = call()
		select {
		case done <- err:
		case <-ctx.Done():
			if object, ok := any(result).(interface{ Close() }); ok && err == nil {
				object.Close()
			}
		}
	}()
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
		return zero, context.Cause(ctx)
	}
}

// Do is [Call] for a call without a result.
func Do(ctx context.Context, call func() error) error {
	_, err := Call(ctx, func() (any, error) { return nil, call() })
	return err
}

// Backoff returns the delays between attempts to reach a broker.
func Backoff() libbackoff.Policy {
	return &delays{backoff.Sequence{First: 100 * time.Millisecond, Limit: maxBackoff, Jitter: 0.2}}
}

type delays struct{ backoff.Sequence }

func (*delays) IsMaxBackoffReached() bool { return false } // the library uses this only for a metric

// ReconnectBackoff returns the delays for one reconnect by the library. The first attempt is immediate.
// onFailure is called before each of the delays that follow.
func ReconnectBackoff(onFailure func()) libbackoff.Policy {
	return &reconnectDelays{Policy: Backoff(), onFailure: onFailure}
}

type reconnectDelays struct {
	libbackoff.Policy
	onFailure func()
	started   bool
}

// Next is called after each failed attempt. It is also called before the first attempt, unless the broker
// has named its successor. The first call therefore does not count as a failure.
func (d *reconnectDelays) Next() time.Duration {
	if !d.started {
		d.started = true
		return 0
	}
	d.onFailure()
	return d.Policy.Next()
}

// SPDX-License-Identifier: Apache-2.0

package shell

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/cmd/longshore/internal/service"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/internal/plugin/probe"
	"github.com/longshore-go/longshore/internal/text/settingvalue"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
	"github.com/longshore-go/longshore/pluginapi"
)

const (
	// connectGrace is added to the host's connect timeout, so that the plugin's own
	// timeout expires first. The plugin's error names the cause.
	connectGrace = 10 * time.Second
	// drainLimit bounds shutdown when nobody reads the output.
	drainLimit = 5 * time.Second
	// lingerLimit replaces drainLimit after publishing, if the transport waits for its receivers to read.
	lingerLimit = 20 * time.Second
	// subscriberPoll is the pause between publishes while waiting for a ZeroMQ
	// subscriber. It is short enough not to delay Ctrl-C noticeably.
	subscriberPoll = 50 * time.Millisecond
)

// Client publishes and subscribes on a Target. Each call runs a temporary host with one
// endpoint and no journal.
type Client struct {
	target   Target
	endpoint config.Endpoint
	options  any // the subscription or publish options; nil if there are none
	tools    *transportpb.Tools
	log      *slog.Logger
	startErr error // the error from starting the plugin to read its description, if any

	listsQueues bool
	lingers     bool
	inProcess   pluginapi.Transport // if set, this transport runs in place of the endpoint's plugin
}

// New returns a client. It fails if using t could disturb a running service.
func New(ctx context.Context, t Target, log *slog.Logger) (*Client, error) {
	e, err := t.endpoint()
	if err != nil {
		return nil, err
	}
	c := &Client{target: t, endpoint: e, log: slog.New(quietHandler{log.Handler()})}
	d := c.describe(ctx)
	if c.startErr != nil {
		return c, nil //nolint:nilerr // the client's first call reports it
	}
	settings, options, err := t.resolve(e, d)
	if err != nil {
		return nil, err
	}
	c.endpoint.Settings, c.tools = settings, d.GetTools()
	c.listsQueues, c.lingers = d.GetListsQueues(), d.GetLingers()
	if len(options) > 0 {
		c.options = settingvalue.Object(options)
	}
	return c, nil
}

// describe starts the plugin without connecting it, and returns its description. If the plugin does
// not start, it sets startErr. That is reported later, so that usage errors come first.
func (c *Client) describe(ctx context.Context) *transportpb.DescribeResponse {
	h, _ := c.newHost(slog.New(slog.DiscardHandler))
	_, err := h.Check(ctx)
	described := hostlink.Of(h).Checked().View[c.target.Endpoint].Description
	if described == nil {
		c.startErr = err
		return nil
	}
	return described // ignore err, which may be about settings that the command line supplies later
}

// Sent counts confirmed publishes.
type Sent struct {
	Published int `json:"published"`
	Unrouted  int `json:"unrouted"` // published, but known to have had no subscriber
}

// Publish publishes m count times and stops at the first failure. key may be empty.
func (c *Client) Publish(ctx context.Context, m core.Message, key string, count int) (sent Sent, err error) {
	limit := drainLimit
	if c.lingers {
		limit = lingerLimit
	}
	h, e := c.newHostWithin(c.log, limit)
	publisher := host.To[core.Message](h, e.To(c.target.Name))
	opts := append(c.sendOptions(), host.WithKey(key))
	err = c.whileRunning(ctx, h, func(ctx context.Context) error {
		// A socket that was just bound discards messages until a subscriber reconnects.
		bound := c.tools.GetSockets() && c.endpoint.Settings["bind"] != nil
		deadline := time.Now().Add(c.target.Timeout)
		for sent.Published < count {
			receipt, err := publisher.Publish(ctx, m, opts...)
			if err != nil {
				return err
			}
			if receipt.Unrouted && bound && sent.Published == 0 && time.Now().Before(deadline) {
				time.Sleep(subscriberPoll)
				continue
			}
			sent.Published++
			if receipt.Unrouted {
				sent.Unrouted++
			}
		}
		return nil
	})
	return sent, err
}

// Request sends m count times and calls onReply with every reply.
func (c *Client) Request(ctx context.Context, m core.Message, count int, onReply func(core.Message) error) error {
	h, e := c.newHost(c.log)
	return c.whileRunning(ctx, h, func(ctx context.Context) error {
		for range count {
			reply, err := host.Request[core.Message, core.Message](ctx, h, e.To(c.target.Name), m, c.sendOptions()...)
			if err == nil {
				err = onReply(reply)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// Subscribe calls onMessage for every message until ctx ends, the subscription ends, or
// count messages have arrived. A count of zero means no limit. A message is acked only
// if onMessage returns nil.
func (c *Client) Subscribe(ctx context.Context, count int, ready func(), onMessage func(core.Message) error) error {
	err := c.subscribe(ctx, count, ready, onMessage)
	// This client never retries, but the host requires a retry destination for some
	// subscriptions and refuses one for others. If it asked for one, try again with a
	// dummy. The first try had no effect, because the host checks before connecting.
	refused, ok := errors.AsType[*host.StartError](err)
	if ok && slices.ContainsFunc(refused.Findings, func(f host.Finding) bool { return f.Option == "RetryTo" }) {
		nowhere := func(core.Message, uint64) (core.Destination, error) { return core.Destination{}, errors.ErrUnsupported }
		return c.subscribe(ctx, count, ready, onMessage, host.RetryToFunc(nowhere))
	}
	return err
}

func (c *Client) subscribe(ctx context.Context, count int, ready func(), onMessage func(core.Message) error, rules ...host.Rule) error {
	rules = append(rules, host.Lossy()) // this client has no place for dead letters
	var opts []host.SubscriptionOption
	if c.options != nil {
		opts = append(opts, host.Options(c.options))
	}
	if c.target.Mode == Consume || c.target.choosesGroup(c.tools) || c.target.Options["group"] != nil {
		// Other consumers share these messages, so do not prefetch any, and do not drop
		// undecodable ones.
		opts = append(opts, host.Window(1, 0))
		rules = append(rules, host.OnUndecodable(host.FailFast))
	}
	h, e := c.newHost(c.log)
	running, stop := context.WithCancel(ctx)
	defer stop()
	sub, failed := e.Subscription(c.target.Name, opts...), make(chan error, 1)
	host.Handle(sub, func(_ context.Context, m *host.Message[core.Message]) error {
		if running.Err() != nil {
			return host.Leave()
		}
		if err := onMessage(m.Value); err != nil {
			failed <- err
			stop()
			return host.Leave()
		}
		count--
		if count == 0 {
			stop()
		}
		return nil
	}, rules...)
	err := c.whileRunning(running, h, func(ctx context.Context) error {
		ready()
		<-ctx.Done()
		return nil
	})
	if len(failed) > 0 {
		return <-failed
	}
	return err
}

func (c *Client) newHost(log *slog.Logger) (*host.Host, *host.Endpoint) {
	return c.newHostWithin(log, drainLimit)
}

// newHostWithin is like newHost, but sets the shutdown timeout.
func (c *Client) newHostWithin(log *slog.Logger, shutdown time.Duration) (*host.Host, *host.Endpoint) {
	opts := []host.Option{host.WithLogger(log), host.WithConnectLimit(c.target.Timeout + connectGrace), host.WithDrainLimit(shutdown)}
	if c.target.File != nil {
		opts = append(opts, service.LockOption(c.target.File))
	}
	h, e := host.New(opts...), c.endpoint
	plugin := host.Plugin{Name: e.Transport, Path: e.Path, Checksum: e.Checksum, Env: e.Env, InProcess: c.inProcess}
	return h, h.Endpoint(c.target.Endpoint, plugin, settingvalue.Object(e.Settings))
}

func (c *Client) sendOptions() []host.SendOption {
	return []host.SendOption{host.WithTimeout(c.target.Timeout), host.WithOptions(c.options)}
}

// whileRunning starts h, calls work once it is ready, and shuts it down.
func (c *Client) whileRunning(ctx context.Context, h *host.Host, work func(context.Context) error) error {
	if c.startErr != nil {
		return c.startErr
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	hostlink.Of(h).SkipDestinationCheck() // skip the check, because the publish will report a missing destination
	ran := make(chan error, 1)
	go func() {
		ran <- h.Run(ctx)
		stop()
	}()
	timeout := c.target.Timeout
	if probe.HasTimeout(c.tools, c.endpoint.Settings) {
		timeout += connectGrace
	}
	connecting, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := h.WaitReady(connecting)
	if errors.Is(connecting.Err(), context.DeadlineExceeded) {
		stop()
		<-ran //nolint:errcheck // the timeout is the cause
		return &host.StartError{Findings: []host.Finding{{
			Endpoint: c.target.Endpoint, Message: fmt.Sprintf("not connected after %v", timeout), Err: connecting.Err(),
		}}}
	}
	if err != nil {
		return <-ran
	}
	err = work(ctx)
	stop()
	return cmp.Or(<-ran, err)
}

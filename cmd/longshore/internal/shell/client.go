// SPDX-License-Identifier: Apache-2.0

package shell

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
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

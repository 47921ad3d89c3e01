// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/internal/plugin/probe"
	"github.com/longshore-go/longshore/internal/text/settingvalue"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
	"github.com/longshore-go/longshore/pluginapi"
)

// connectGrace lets a plugin's own connect timeout expire first, because its error names the
// cause.
const connectGrace = 10 * time.Second

// endpoint holds the arguments of a call of Host.Endpoint, and the destinations on it.
type endpoint struct {
	name     string
	plugin   host.Plugin
	settings any

	service      hostlink.Host // the host that has the endpoint
	description  *transportpb.DescribeResponse
	destinations *destinations
}

// anonymousSettings returns a copy of the settings without the client's identity, so that
// connecting does not disturb the running service.
func (e endpoint) anonymousSettings(timeout time.Duration) (settingvalue.Object, error) {
	encoded, err := pluginapi.EncodeSettings(e.settings)
	if err != nil {
		return nil, err
	}
	settings := settingvalue.Object{}
	decoder := json.NewDecoder(bytes.NewReader(encoded))
	decoder.UseNumber() // a float64 would round large integers
	if err := decoder.Decode((*map[string]any)(&settings)); err != nil {
		return nil, err
	}
	return settings, probe.Anonymize(e.description.GetTools(), settings, timeout)
}

// probe connects to e in a host of its own, looks for its sources and destinations, and disconnects.
// If subscribe is not nil, it may add subscriptions first. The host declares no destinations, because
// a transport may create them when it connects.
func (s Service) probe(ctx context.Context, e endpoint, settings settingvalue.Object, timeout time.Duration, subscribe func(*host.Endpoint)) error {
	h := host.New(host.WithLogger(s.Log), host.WithConnectLimit(timeout+connectGrace))
	hostlink.Of(h).LinkLike(e.service)
	e.plugin.Optional = false // an optional endpoint would hide the error
	attached := h.Endpoint(e.name, e.plugin, settings)
	if subscribe != nil {
		subscribe(attached)
	}
	if probe.HasTimeout(e.description.GetTools(), settings) {
		timeout += connectGrace
	}
	hostlink.Of(h).SkipDestinationCheck() // doctor reports missing destinations itself
	running, stop := context.WithCancel(ctx)
	defer stop()
	connecting, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	ran := make(chan error, 1)
	go func() { ran <- h.Run(running) }()
	connected := h.WaitReady(connecting) == nil
	if connected {
		e.destinations.connected = hostlink.Of(h).Endpoint(e.name)
		e.destinations.find(ctx, s.Timeout)
		e.destinations.findUnread(ctx, h, s.Timeout)
	}
	// After a failure Run returns by itself, and stopping it early would hide its error.
	defer context.AfterFunc(connecting, stop)()
	if connected {
		stop()
	}
	err := <-ran
	if !connected && errors.Is(connecting.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("not connected after %v; check the address, or raise --timeout", timeout)
	}
	refused, ok := errors.AsType[*host.StartError](err)
	if !ok || len(refused.Findings) == 0 {
		return err
	}
	var lines []string
	for _, f := range refused.Findings {
		f.Subscription, f.Places = "", nil // the subscription and source locations are doctor's own, not the service's
		if f.Option == "Connect" {
			f.Option = "" // omit the option's name, which is not one that the user wrote
		}
		if errors.Is(f.Err, context.DeadlineExceeded) {
			f.Fix = "check the address, or raise --timeout"
		}
		lines = append(lines, s.Format(f))
	}
	return &rewordedError{strings.Join(lines, "\n"), err}
}

// rewordedError replaces the text of an error.
type rewordedError struct {
	text string
	err  error
}

func (e *rewordedError) Error() string { return e.text }
func (e *rewordedError) Unwrap() error { return e.err }

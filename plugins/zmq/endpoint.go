// SPDX-License-Identifier: Apache-2.0

package zmq

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"sync"

	"github.com/longshore-go/longshore/internal/base/loglimit"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/internal/message"
	"github.com/longshore-go/longshore/plugins/zmq/internal/peering"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// endpoint is the configured transport.
type endpoint struct {
	name          string
	settings      settings.Settings
	bind          *peering.Address // nil if the endpoint dials
	connect       []peering.Address
	dial          func(context.Context, peering.Address) (net.Conn, error) // replaces the real dialer in tests; otherwise nil
	log           *slog.Logger
	registrations []pluginapi.Registration // from the last Inspect call
	framing       message.Framing
	lost          *pluginapi.LossCounter

	misframedLog    loglimit.Limiter
	warnHeadersOnce sync.Once
}

func newEndpoint(name string, set settings.Settings, log *slog.Logger) *endpoint {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &endpoint{name: name, settings: set, log: log, framing: framings[set.Framing]}
}

// topicPrefix returns the prefix that a message's name must have to match the
// subscription.
func (e *endpoint) topicPrefix(subscription string) string {
	if subscription == settings.AllTopics && e.settings.Pattern == settings.PatternFanOut {
		return ""
	}
	return subscription
}

// address returns the configured addresses, for error messages.
func (e *endpoint) address() string {
	if e.bind != nil {
		return e.settings.Bind
	}
	return strings.Join(e.settings.Connect, ", ")
}

// describe returns "binds ADDRESS" or "connects to ADDRESSES", for error messages.
func (e *endpoint) describe() string {
	if e.bind != nil {
		return "binds " + e.address()
	}
	return "connects to " + e.address()
}

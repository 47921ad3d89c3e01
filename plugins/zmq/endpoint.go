// SPDX-License-Identifier: Apache-2.0

package zmq

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"sync"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/internal/message"
	"github.com/longshore-go/longshore/plugins/zmq/internal/peering"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// endpoint is the configured transport.
type endpoint struct {
	name     string
	settings settings.Settings
	bind     *peering.Address // nil: it dials
	connect  []peering.Address
	dial     func(context.Context, peering.Address) (net.Conn, error) // nil except in tests
	log      *slog.Logger
	readers  []pluginapi.Registration // of the last Inspect
	framing  message.Framing
	lost     *pluginapi.LossCounter

	misframed      peering.Notice
	headersDropped sync.Once
}

func newEndpoint(name string, set settings.Settings, log *slog.Logger) *endpoint {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &endpoint{name: name, settings: set, log: log, framing: framings[set.Framing]}
}

// prefix returns the start of the names that a subscription accepts.
func (e *endpoint) prefix(subscription string) string {
	if subscription == settings.AllTopics && e.settings.Pattern == settings.PatternFanOut {
		return ""
	}
	return subscription
}

// place is where the endpoint is, as its settings say it.
func (e *endpoint) place() string {
	if e.bind != nil {
		return e.settings.Bind
	}
	return strings.Join(e.settings.Connect, ", ")
}

// does says what the endpoint does at its addresses.
func (e *endpoint) does() string {
	if e.bind != nil {
		return "binds " + e.place()
	}
	return "connects to " + e.place()
}

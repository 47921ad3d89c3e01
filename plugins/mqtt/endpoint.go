// SPDX-License-Identifier: Apache-2.0

package mqtt

import (
	"cmp"
	"crypto/rand"
	"log/slog"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/client"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// endpoint is a configured transport.
type endpoint struct {
	name      string
	settings  settings.Settings
	id        string // the main connection's client id; random if the settings have none
	addresses []client.Address
	user      client.Credentials
	log       *slog.Logger
	lost      *pluginapi.LossCounter
	readers   []reader // the valid subscriptions of the last Inspect

	needsSession bool // one of the readers has QoS 1 or 2
}

func newEndpoint(name string, set settings.Settings, log *slog.Logger) *endpoint {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	id := cmp.Or(set.ClientID, "longshore"+rand.Text()[:14]) // every broker must accept 23 letters and digits
	return &endpoint{name: name, settings: set, id: id, log: log}
}

// cleanStart reports whether a startup discards the broker's session.
func (e *endpoint) cleanStart() bool {
	if chosen := e.settings.CleanStart; chosen != nil {
		return *chosen
	}
	return !e.needsSession && !e.namesSession()
}

// namesSession reports whether the settings have both a client id and an expiry.
func (e *endpoint) namesSession() bool {
	return e.settings.ClientID != "" && e.settings.SessionExpiry > 0
}

// acceptsLoss reports whether the user has set clean_start to true.
func (e *endpoint) acceptsLoss() bool { return e.settings.CleanStart != nil && *e.settings.CleanStart }

// persistent reports whether the settings ask for a session that survives restarts.
func (e *endpoint) persistent() bool {
	return !e.cleanStart() && e.namesSession()
}

// clientID returns the id of a named connection, or of the main one for "".
func (e *endpoint) clientID(connection string) string {
	if connection == "" {
		return e.id
	}
	return e.id + "-" + connection
}

// ackMode returns the endpoint's ack mode. Ordered acks are cumulative, because they cannot skip a message.
func (e *endpoint) ackMode() core.AckMode {
	if e.settings.OrderedAcks {
		return core.AckCumulative
	}
	return core.AckSingle
}

func (e *endpoint) alpn() []string {
	return strings.Fields(strings.ReplaceAll(e.settings.TLSALPN, ",", " "))
}

// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"bytes"
	"crypto/rand"
	"crypto/subtle"
	"fmt"
	"log/slog"
	"net"
	"time"

	server "github.com/mochi-mqtt/server/v2"
	"github.com/mochi-mqtt/server/v2/listeners"
	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/longshore-go/longshore/core"
	mqtt "github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// broker is an embedded MQTT broker on a free loopback port. A random password
// keeps other local users out.
type broker struct {
	server   *server.Server
	address  string
	password string
}

func newBroker() (*broker, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("start an MQTT broker: %w", err)
	}
	b := &broker{
		server:   server.New(&server.Options{Logger: slog.New(slog.DiscardHandler)}),
		address:  l.Addr().String(),
		password: rand.Text(),
	}
	err = b.server.AddHook(&passwordHook{secret: []byte(b.password)}, nil)
	if err == nil {
		err = b.server.AddListener(listeners.NewNet("demo", l))
	}
	if err == nil {
		err = b.server.Serve()
	}
	if err != nil {
		_ = l.Close()
		return nil, fmt.Errorf("start an MQTT broker: %w", err)
	}
	return b, nil
}

func (b *broker) close() {
	// Server.Close can deadlock on its client list if a client leaves at that moment.
	b.server.Listeners.Close("demo", func(string) {
		for _, c := range b.server.Clients.GetAll() {
			c.Stop(packets.ErrServerShuttingDown)
		}
	})
	_ = b.server.Close() // it never fails
}

// settings returns the settings of an endpoint that connects to the broker.
func (b *broker) settings() mqtt.Settings {
	return mqtt.Settings{
		URL: mqtt.URL("mqtt://" + b.address), Username: "demo", Password: core.NewSecret(b.password),
		ClientID: "demo", SessionExpiry: core.Duration(time.Hour),
	}
}

// passwordHook grants full access to clients that know the password.
type passwordHook struct {
	server.HookBase
	secret []byte
}

// ID names the hook.
func (h *passwordHook) ID() string { return "passwordHook" }

// Provides reports whether the hook handles an event.
func (h *passwordHook) Provides(b byte) bool {
	return bytes.Contains([]byte{server.OnConnectAuthenticate, server.OnACLCheck}, []byte{b})
}

// OnConnectAuthenticate reports whether a client may connect.
func (h *passwordHook) OnConnectAuthenticate(_ *server.Client, p packets.Packet) bool {
	return subtle.ConstantTimeCompare(p.Connect.Password, h.secret) == 1
}

// OnACLCheck reports whether a client may use a topic.
func (h *passwordHook) OnACLCheck(*server.Client, string, bool) bool { return true }

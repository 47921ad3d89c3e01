// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"net"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi/credential"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

// Config configures a [Client].
type Config struct {
	Addresses []Address // the broker's addresses, which are tried in turn
	// TLS names the files that are read before each attempt.
	TLS  credential.TLS
	ALPN []string
	// Connect is the template for each CONNECT.
	Connect paho.Connect
	// PasswordFile, if set, is read before each attempt.
	PasswordFile string
	// ConnectTimeout is shared equally among the addresses. The default is 30s.
	ConnectTimeout time.Duration
	Log            *slog.Logger
	Handler        Handler
	// LowLatency turns off the pauses between the reads of a busy connection.
	LowLatency bool
	// Dial replaces the TCP dialer in tests.
	Dial func(ctx context.Context) (net.Conn, error)
}

// A Handler receives the events of each connection, between Up and Down. Its
// methods must not wait for the network. Message and Packet are called one at a
// time, in arrival order, and an error from either ends the connection.
type Handler interface {
	// Up is called after CONNACK, before anything else is read.
	Up(l *Link)
	// Message receives a PUBLISH. It must not retain the subscription identifiers.
	Message(l *Link, p *packets.Publish, identifiers []uint32) error
	// Packet receives a PUBACK, PUBREC, PUBREL, PUBCOMP, SUBACK or UNSUBACK.
	Packet(l *Link, p packets.Packet) error
	// Progress is called, from any goroutine, after each batch of packets has been
	// read or written.
	Progress(l *Link)
	// Down is called when l has ended and [Link.Written] is final.
	Down(l *Link, err error)
	// Retrying is called after each failed attempt to reconnect.
	Retrying(f *core.Fault)
	// Fatal is called when a client that has been connected gives up.
	Fatal(f *core.Fault)
}

// Limits are the values that the broker granted in CONNACK (section 3.2.2.3).
type Limits struct {
	ReceiveMaximum      uint16
	MaximumQoS          byte
	Retain              bool
	MaxPacket           uint32 // 0 means unlimited
	Wildcards           bool
	Identifiers         bool   // the broker supports subscription identifiers
	Shared              bool   // the broker supports shared subscriptions
	SessionExpiry       uint32 // seconds
	ResponseInformation string // prefix for reply topics
}

func limitsOf(p *paho.ConnackProperties, requestedExpiry uint32) Limits {
	return Limits{
		ReceiveMaximum:      valueOr(p.ReceiveMaximum, math.MaxUint16),
		MaximumQoS:          min(valueOr(p.MaximumQoS, 2), 2),
		Retain:              p.RetainAvailable,
		MaxPacket:           valueOr(p.MaximumPacketSize, 0),
		Wildcards:           p.WildcardSubAvailable,
		Identifiers:         p.SubIDAvailable,
		Shared:              p.SharedSubAvailable,
		SessionExpiry:       valueOr(p.SessionExpiryInterval, requestedExpiry),
		ResponseInformation: p.ResponseInfo,
	}
}

func valueOr[T any](p *T, fallback T) T {
	if p == nil {
		return fallback
	}
	return *p
}

func (c *Config) sessionExpiry() uint32 {
	return valueOr(c.Connect.Properties.SessionExpiryInterval, 0)
}

// connectPacket returns the CONNECT for one attempt.
func (c *Config) connectPacket(reconnect bool) (*paho.Connect, error) {
	p := c.Connect
	// A clean start on reconnect would discard the session that the broker kept for us.
	p.CleanStart = p.CleanStart && (!reconnect || c.sessionExpiry() == 0)
	if c.PasswordFile != "" {
		var err error
		if p.Password, err = credential.ReadFile("password_file", c.PasswordFile); err != nil {
			return nil, err
		}
		if len(p.Password) > packet.MaxString {
			return nil, &core.Fault{Code: core.FaultInvalid, Message: "load credentials", Diagnostics: []core.Diagnostic{{
				Path: "password_file", Message: fmt.Sprintf("%s has %d bytes", c.PasswordFile, len(p.Password)), Fix: "use at most 65535 bytes",
			}}}
		}
	}
	p.UsernameFlag, p.PasswordFlag = p.Username != "", len(p.Password) > 0
	return &p, nil
}

// times holds the delays that tests shorten.
type times struct {
	backoffFirst, backoffLast time.Duration
	stable                    time.Duration // uptime after which the backoff resets
	stall                     time.Duration // write timeout: how long the broker may go without accepting data
	linger                    time.Duration // how long to wait for the broker to close after our DISCONNECT
	abort                     time.Duration // replaces linger during the handshake and after a write error
	readPause                 time.Duration // time between the reads of a busy connection
}

func defaultTimes() times {
	return times{
		backoffFirst: 100 * time.Millisecond, backoffLast: 5 * time.Second, stable: 10 * time.Second,
		stall: 30 * time.Second, linger: 2 * time.Second, abort: 200 * time.Millisecond,
		readPause: time.Millisecond,
	}
}

// SPDX-License-Identifier: Apache-2.0

//go:build integration

// Package bulk publishes and receives many MQTT messages on many topics. Its clients keep the
// order of messages, use little CPU and never reconnect.
package bulk

import (
	"bufio"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/packets"

	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// Window is the number of unconfirmed publishes that Mosquitto allows a client by default.
const Window = 20

// Client is a connection that closes with the test. Its methods fail the test on error, so call
// them only from the test's goroutine.
type Client struct {
	tb          testing.TB
	conn        net.Conn
	stream      *bufio.ReadWriter
	unconfirmed uint16
}

// Connect connects to a broker. The URL may have a user and a password.
func Connect(tb testing.TB, brokerURL string) *Client {
	tb.Helper()
	c := &Client{tb: tb}
	u, err := url.Parse(brokerURL)
	c.check(err)
	c.conn, err = new(net.Dialer).DialContext(tb.Context(), "tcp", u.Host)
	c.check(err)
	tb.Cleanup(func() { _ = c.conn.Close() })
	c.stream = bufio.NewReadWriter(bufio.NewReader(c.conn), bufio.NewWriter(c.conn))

	password, hasLogin := u.User.Password()
	c.write(&packets.Connect{
		ProtocolName: "MQTT", ProtocolVersion: 5, ClientID: rand.Text(), CleanStart: true,
		UsernameFlag: hasLogin, Username: u.User.Username(), PasswordFlag: hasLogin, Password: []byte(password),
	})
	c.checkReason(reply[*packets.Connack](c).ReasonCode)
	return c
}

// Listen subscribes to a filter with QoS 0. Until the test ends, one goroutine passes each
// message to the callback.
func Listen(tb testing.TB, brokerURL, filter string, receive func(topic string, payload []byte)) {
	tb.Helper()
	c := Connect(tb, brokerURL)
	c.write(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.SubOptions{{Topic: filter}}})
	c.checkReason(reply[*packets.Suback](c).Reasons[0])
	c.check(c.conn.SetDeadline(time.Time{}))

	ended := make(chan error)
	go func() { ended <- c.receiveAll(receive) }()
	tb.Cleanup(func() {
		_ = c.conn.Close()
		if err := <-ended; !errors.Is(err, net.ErrClosed) {
			tb.Errorf("listen to %s: %v", filter, err)
		}
	})
}

// Publish queues a message with QoS 1. It calls Flush when the window is full.
func (c *Client) Publish(topic string, payload []byte, retain bool) {
	c.unconfirmed++
	c.write(&packets.Publish{PacketID: c.unconfirmed, QoS: 1, Topic: topic, Payload: payload, Retain: retain})
	if c.unconfirmed == Window {
		c.Flush()
	}
}

// Flush sends the queued messages, and waits until the broker has confirmed them.
func (c *Client) Flush() {
	for ; c.unconfirmed > 0; c.unconfirmed-- {
		c.checkReason(reply[*packets.Puback](c).ReasonCode)
	}
}

func (c *Client) receiveAll(receive func(topic string, payload []byte)) error {
	for {
		p, err := read[*packets.Publish](c.stream)
		if err != nil {
			return err
		}
		receive(p.Topic, p.Payload)
	}
}

func (c *Client) write(packet io.WriterTo) {
	c.check(c.conn.SetDeadline(time.Now().Add(waittest.Timeout)))
	_, err := packet.WriteTo(c.stream)
	c.check(err)
}

func (c *Client) check(err error) {
	if err != nil {
		c.tb.Fatalf("MQTT client: %v", err)
	}
}

func (c *Client) checkReason(code byte) {
	const firstFailure = 0x80 // [MQTT 5.0, 2.4]
	if code >= firstFailure {
		c.tb.Fatalf("MQTT client: the broker refused with reason %#x", code)
	}
}

// reply sends the queued packets, and returns the next packet from the broker.
func reply[P packets.Packet](c *Client) P {
	c.check(c.stream.Flush())
	p, err := read[P](c.stream)
	c.check(err)
	return p
}

func read[P packets.Packet](from io.Reader) (want P, err error) {
	packet, err := packets.ReadPacket(from)
	if err != nil {
		return want, fmt.Errorf("read a packet: %w", err)
	}
	got, ok := packet.Content.(P)
	if !ok {
		return want, fmt.Errorf("got %v, want a %T", packet, want)
	}
	return got, nil
}

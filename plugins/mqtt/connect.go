// SPDX-License-Identifier: Apache-2.0

package mqtt

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/eclipse/paho.golang/paho"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/credential"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/client"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/intake"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/message"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/outbox"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/session"
)

// abandonLimit is the timeout for closing an unused connection.
const abandonLimit = 2 * time.Second

// Connect opens a connection for each connection name in the last Inspect call, and the main connection. It
// retries transient failures until ctx ends.
func (e *endpoint) Connect(ctx context.Context, _ []byte) (pluginapi.Conn, error) {
	c := &conn{endpoint: e, connections: make(map[string]*connection)}
	byName := map[string][]reader{"": nil}
	for i := range e.readers {
		name := e.readers[i].options.Connection
		byName[name] = append(byName[name], e.readers[i])
	}
	if err := c.openAll(ctx, byName); err != nil {
		return nil, faultOf("connect endpoint "+e.name, err)
	}
	c.main = c.connections[""]
	c.requests = newRequests(c)
	return c, nil
}

// openAll opens all connections concurrently. If one fails, it closes the others.
func (c *conn) openAll(ctx context.Context, byName map[string][]reader) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var mu sync.Mutex
	var opening sync.WaitGroup
	var first error
	for name, readers := range byName {
		opening.Go(func() {
			o, err := c.open(ctx, name, readers)
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				c.connections[name] = o
				return
			}
			if first == nil {
				first = err
				cancel()
			}
		})
	}
	opening.Wait()
	if first != nil {
		for name, o := range c.connections {
			c.drop(name, o)
		}
	}
	return first
}

// open creates the named connection. It registers the routes before connecting, because a resumed session
// delivers messages immediately.
func (c *conn) open(ctx context.Context, name string, readers []reader) (*connection, error) {
	config := c.endpoint.session(name)
	config.State = c.links.add(name)
	config.Intake.Resident = &c.resident
	o := &connection{routes: make(map[string]*route)}
	config.Intake.IsReply = func(topic string) bool { return topic == replyTopic(o.ResponseInformation(), c.endpoint.id) }
	o.Session = session.New(config)
	for i := range readers {
		o.route(&readers[i])
	}
	if err := o.Start(ctx); err != nil {
		c.drop(name, o)
		return nil, err
	}
	return o, nil
}

func (c *conn) drop(name string, o *connection) {
	ctx, cancel := context.WithTimeout(context.Background(), abandonLimit)
	defer cancel()
	_ = o.Close(ctx, false) // ignore the error, because the caller already has a more useful one
	c.links.remove(name)
}

func (e *endpoint) session(name string) session.Config {
	s := &e.settings
	return session.Config{
		Persistent: e.persistent(), Expiry: time.Duration(s.SessionExpiry), Log: e.log,
		Client: client.Config{
			Addresses: e.addresses, PasswordFile: s.PasswordFile, ConnectTimeout: time.Duration(s.ConnectTimeout), Log: e.log,
			Connect: e.connectPacket(name), ALPN: e.alpn(), LowLatency: s.LowLatency,
			TLS: credential.TLS{CA: s.TLSCA, Cert: s.TLSCert, Key: s.TLSKey, ServerName: s.TLSServerName},
		},
		Intake: intake.Config{
			Log: e.log, Lost: e.lost, ReceiveMaximum: s.ReceiveMaximum, OrderedAcks: s.OrderedAcks,
			QoS0Messages: s.QoS0Queue, QoS0Bytes: s.QoS0QueueBytes, AcceptsLoss: e.acceptsLoss(),
			KeepsUnmatched: e.persistent() && len(e.readers) == 0,
		},
		Outbox: outbox.Config{
			Window: s.PublishWindow, MaxPacket: int(s.MaxPacketSize), Log: e.log, Lost: e.lost,
			// Use the highest packet identifiers. Brokers count up from 1, and some confuse ours with their own.
			FirstID: outbox.MaxID + 1 - s.PublishWindow,
			Birth:   e.birth(name),
		},
	}
}

// birth returns the message to publish after each connect, or nil. Only the main connection has one.
func (e *endpoint) birth(name string) *outbox.Post {
	b := e.settings.Birth
	if b == nil || name != "" {
		return nil
	}
	return &outbox.Post{
		Message: core.Message{Name: b.Topic, Payload: []byte(b.Payload)},
		Retain:  b.Retain, ContentType: b.ContentType,
		Done: func(_ int, r pluginapi.Receipt) {
			e.log.Warn("the birth message failed; it is sent again after the next connect", "reason", r.Fault.Error())
		},
	}
}

// connectPacket returns the CONNECT packet for a named connection. Only the main connection sets the will.
func (e *endpoint) connectPacket(name string) paho.Connect {
	s := &e.settings
	c := paho.Connect{
		ClientID: e.clientID(name), CleanStart: e.cleanStart(), KeepAlive: uint16(time.Duration(*s.KeepAlive) / time.Second),
		Username: e.user.Username, Password: []byte(e.user.Password.Reveal()),
		Properties: &paho.ConnectProperties{
			SessionExpiryInterval: seconds(s.SessionExpiry),
			ReceiveMaximum:        new(uint16(s.ReceiveMaximum)),
			MaximumPacketSize:     new(uint32(s.MaxPacketSize)),
			RequestResponseInfo:   name == "",
			RequestProblemInfo:    true, // true is MQTT's default, but Paho defaults to false
		},
	}
	if w := s.Will; w != nil && name == "" {
		c.WillMessage = &paho.WillMessage{Topic: w.Topic, Payload: []byte(w.Payload), QoS: byte(*w.QoS), Retain: w.Retain}
		c.WillProperties = &paho.WillProperties{
			WillDelayInterval: seconds(w.Delay), MessageExpiry: seconds(w.Expiry),
			ContentType: w.ContentType, PayloadFormat: message.PayloadFormat(w.ContentType, c.WillMessage.Payload),
		}
	}
	return c
}

// seconds converts d to an MQTT interval. It returns nil if d is zero.
func seconds(d core.Duration) *uint32 {
	if d == 0 {
		return nil
	}
	return new(uint32(time.Duration(d) / time.Second))
}

// faultOf wraps err, and marks timeouts as transient.
func faultOf(doing string, err error) *core.Fault {
	f := fault.Wrap(doing, err)
	if errors.Is(err, context.DeadlineExceeded) {
		f.Transient = true
	}
	return f
}

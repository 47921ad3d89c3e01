// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"io"
	"net"
	"sync"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"
	"github.com/eclipse/paho.golang/paho/log"
	"github.com/eclipse/paho.golang/paho/session"

	"github.com/longshore-go/longshore/internal/base/monitor"
)

// noWait is a canceled context. It makes Paho return once a packet is buffered,
// which keeps packets in order without a goroutine per request. Responses arrive
// through sessionManager.
var noWait = func() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}()

type packetIDKey struct{}

// withPacketID passes a packet identifier through Paho to AddToSession.
func withPacketID(id uint16) context.Context { return context.WithValue(noWait, packetIDKey{}, id) }

func newPaho(l *Link) *paho.Client {
	m := sessionManager{l}
	return paho.NewClient(paho.ClientConfig{
		Conn:              pahoConn{Conn: l.socket.stream, Locker: l.out, link: l},
		Session:           m,
		PingHandler:       l.pinger,
		PacketTimeout:     time.Hour, // effectively none, because Client.connect has its own timeout
		OnPublishReceived: []func(paho.PublishReceived) (bool, error){m.receiveQoS0},
		OnClientError: func(err error) {
			monitor.TrySend(l.pahoErr, err)
		},
	})
}

// pahoConn is the connection as Paho sees it: checked input and buffered output.
type pahoConn struct {
	net.Conn
	sync.Locker
	link *Link
}

func (c pahoConn) Read(b []byte) (int, error)  { return c.link.in.Read(b) }
func (c pahoConn) Write(b []byte) (int, error) { return c.link.out.Write(b) }

func (c pahoConn) Close() error {
	c.link.close()
	return nil
}

// sessionManager connects Paho to the Handler's session state. Paho's own session
// holds each ack until all earlier ones are sent, and can send a late ack on a
// newer connection, where its packet identifier belongs to another message.
type sessionManager struct{ link *Link }

// AddToSession sets the identifier of a SUBSCRIBE or UNSUBSCRIBE. A PUBLISH has
// one already.
func (sessionManager) AddToSession(ctx context.Context, p session.Packet) (<-chan packets.ControlPacket, error) {
	if id, ok := ctx.Value(packetIDKey{}).(uint16); ok {
		p.SetIdentifier(id)
	}
	return nil, nil
}

// PacketReceived bypasses Paho's router, so Paho never acks a message itself.
func (m sessionManager) PacketReceived(p *packets.ControlPacket, _ chan<- *packets.Publish) error {
	m.link.in.routing.Wait() // let the QoS 0 messages that arrived earlier go first
	m.dispatch(p.Content)
	return nil
}

// receiveQoS0 passes a QoS 0 message to the Handler. It runs on Paho's router goroutine.
func (m sessionManager) receiveQoS0(r paho.PublishReceived) (bool, error) {
	defer m.link.in.routing.Done()
	m.dispatch(r.Packet.Packet())
	return true, nil
}

func (m sessionManager) dispatch(p packets.Packet) {
	l := m.link
	var err error
	if publish, ok := p.(*packets.Publish); ok {
		err = l.handler.Message(l, publish, l.in.identifiersOf(publish))
	} else {
		err = l.handler.Packet(l, p)
	}
	if err != nil {
		l.Abort(err)
	}
}

// The remaining methods have nothing to do: Client reports connection changes to
// the Handler, and the Handler sends the acks.

func (sessionManager) ConAckReceived(io.Writer, *packets.Connect, *packets.Connack) error { return nil }
func (sessionManager) ConnectionLost(*packets.Disconnect) error                           { return nil }
func (sessionManager) PacketNotSent(uint16, <-chan packets.ControlPacket)                 {}
func (sessionManager) Ack(*packets.Publish) error                                         { return nil }
func (sessionManager) Close() error                                                       { return nil }
func (sessionManager) SetErrorLogger(log.Logger)                                          {}
func (sessionManager) SetDebugLogger(log.Logger)                                          {}

// SPDX-License-Identifier: Apache-2.0

package zmq

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/internal/intake"
	"github.com/longshore-go/longshore/plugins/zmq/internal/peering"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sending"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// socket is a PUSH, PULL, PUB, SUB, DEALER or ROUTER socket with its peers. Fields that
// its type does not use are nil.
type socket struct {
	endpoint *endpoint
	kind     zmq4.SocketType
	subName  string // the subscription's name; empty for a sending socket

	intake *intake.Intake  // set for PULL, SUB and ROUTER sockets
	router *sending.Router // set for ROUTER sockets
	push   *sending.Push   // set for PUSH sockets
	pub    *sending.Pub    // set for PUB sockets
	dealer *dealer         // set for DEALER sockets

	peers        *peering.Peering
	boundAddress atomic.Pointer[string] // the listening address, with the actual port; nil until the socket listens

	stopped   atomic.Bool // stopReading was called
	closeOnce sync.Once
	closeErr  error
}

// minReceiverLinger is the minimum time that a closing receiver waits for its peers to
// disconnect. Senders disconnect as soon as they see the half-close. The wait lets
// their messages in transit arrive and be counted as lost.
const minReceiverLinger = 200 * time.Millisecond

// openSocket opens a receiving socket for the subscription subName, or a sending socket
// if subName is empty. It does not wait for peers, except that a dialing PUB socket
// waits for their subscriptions.
func openSocket(ctx context.Context, e *endpoint, subName string, resume []byte, onLink func(bool, string)) (*socket, error) {
	s := &socket{endpoint: e, subName: subName}
	memory := &sendqueue.Memory{}
	s.build(memory)
	c := peering.Config{
		Bind: e.bind, Connect: e.connect, Dial: e.dial, Resume: resume,
		Handshake:        zmtp.Options{Type: s.kind, MaxMessage: s.readLimit()},
		HandshakeTimeout: time.Duration(e.settings.HandshakeTimeout),
		MaxPeers:         e.settings.MaxPeers,
		Limits:           sendqueue.Limits{Messages: e.settings.SendQueue, Bytes: e.settings.SendQueueBytes, Memory: memory, Framing: e.framing},
		Linger:           time.Duration(e.settings.Linger),
		Heartbeat:        time.Duration(e.settings.Heartbeat),
		Log:              e.log, Serve: s.serve, OnLink: onLink,
	}
	if subName != "" {
		c.Linger = max(c.Linger, minReceiverLinger)
	}
	c.AwaitRead = s.push != nil || s.pub != nil
	if s.pub != nil {
		c.MaxStall = max(c.Linger, sending.MaxStall)
	}
	var err error
	if s.peers, err = peering.Start(ctx, c); err != nil {
		return nil, err
	}
	if e.bind != nil {
		bound := s.peers.Addresses()[0]
		s.boundAddress.Store(&bound)
	}
	if err := s.awaitSubscribers(ctx); err != nil {
		_ = s.close(context.WithoutCancel(ctx)) // ignore the error, because nothing has been published yet
		return nil, err
	}
	return s, nil
}

// readLimit returns the size limit for incoming messages. PUSH and PUB sockets get a
// small limit, because the only message that they can expect is a subscribe request:
// one flag byte and a name prefix.
func (s *socket) readLimit() int64 {
	if s.push != nil || s.pub != nil {
		return 1 + maxName
	}
	return s.endpoint.wireLimit()
}

// address returns the socket's address, with the actual port once it listens.
func (s *socket) address() string {
	if a := s.boundAddress.Load(); a != nil {
		return *a
	}
	return s.endpoint.address()
}

// build chooses the socket type and creates the components that it needs.
func (s *socket) build(memory *sendqueue.Memory) {
	e := s.endpoint
	c := sending.Config{
		Address: s.address, PeerWait: time.Duration(e.settings.PeerWait), Linger: time.Duration(e.settings.Linger),
		Dials: len(e.connect), Memory: memory, TotalBytes: e.settings.SendTotalBytes, Log: e.log,
		Framing: e.framing, Lost: e.lost,
	}
	intakeOpts := intake.Options{Name: s.subName, MaxMessage: e.settings.MaxMessage, Framing: e.framing, OnMisframed: e.warnMisframed}
	receives := s.subName != ""
	switch e.settings.Pattern {
	case settings.PatternQueue:
		s.kind = zmq4.Pull
		if !receives {
			s.kind, s.push = zmq4.Push, sending.NewPush(c)
		}
	case settings.PatternFanOut:
		intakeOpts.Source = intake.Source{Subscribe: true, Prefix: e.topicPrefix(s.subName)}
		s.kind = zmq4.Sub
		if !receives {
			s.kind, s.pub = zmq4.Pub, sending.NewPub(c)
		}
	case settings.PatternRPC:
		intakeOpts.Source = intake.Source{ReplyTo: true}
		s.kind = zmq4.Router
		if receives {
			s.router = sending.NewRouter(c)
		} else {
			s.kind, s.dealer = zmq4.Dealer, newDealer(e, s.address, sending.NewPush(c))
		}
	}
	if s.subName != "" {
		s.intake = intake.New(intakeOpts)
	}
}

// serve handles p until it disconnects, and adds advice to common errors.
func (s *socket) serve(p *peering.Peer) error {
	err := s.serveByKind(p)
	if e, ok := errors.AsType[*zmtp.ProtocolError](err); ok && e.Limit == s.endpoint.wireLimit() {
		return fmt.Errorf("%w (max_message is %d)", err, s.endpoint.settings.MaxMessage)
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: the connection ended mid-message, so messages are lost; the peer crashed, "+
			"or a heartbeat timed out or reset its closed socket", err)
	}
	return err
}

func (s *socket) serveByKind(p *peering.Peer) error {
	switch s.kind {
	case zmq4.Push:
		return s.push.Serve(p)
	case zmq4.Pub:
		return s.pub.Serve(p)
	case zmq4.Dealer:
		return s.dealer.serve(p)
	case zmq4.Router:
		identity, err := s.router.Attach(p)
		if err != nil {
			return err
		}
		err = s.intake.Serve(p, identity)
		s.router.Detach(p, err)
		return err
	}
	return s.intake.Serve(p, nil)
}

// wireLimit returns the limit on the total size of a message's frames.
func (e *endpoint) wireLimit() int64 { return e.settings.MaxMessage + frameOverhead }

// awaitSubscribers makes a dialing PUB socket wait for subscriptions, so that its first
// message is not lost. A timeout is only logged, because peers may connect later.
func (s *socket) awaitSubscribers(ctx context.Context) error {
	if s.pub == nil || s.endpoint.bind != nil {
		return nil
	}
	err := s.pub.Ready(ctx)
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		return wrapFault("connect endpoint "+s.endpoint.name, context.Cause(ctx))
	}
	s.endpoint.log.Warn("no subscriber yet; messages wait up to peer_wait for one and are not sent after that",
		"address", s.address(), "error", err)
	return nil
}

// drain accepts no more peers, and asks the connected ones to stop sending.
func (s *socket) drain() {
	s.peers.StopListening() // do this first, so that the disconnects are not reported as lost peers
	s.intake.Drain(max(time.Duration(s.endpoint.settings.Linger), minReceiverLinger))
}

// stopReading stops receiving; replies can still be sent. Queue and fan-out senders see
// a half-close and stop sending.
func (s *socket) stopReading() {
	s.stopped.Store(true)
	s.peers.StopListening() // do this first, so that the disconnects below are not reported as lost peers
	s.intake.Stop()
}

// closeSubscription stops receiving and closes the socket. A ROUTER stays open, because
// its peers may be waiting for replies.
func (s *socket) closeSubscription(ctx context.Context) error {
	s.stopReading()
	if s.kind == zmq4.Router {
		return nil
	}
	return s.close(ctx)
}

// close flushes queued messages, closes all connections and logs any losses. A second
// call waits for the first to finish. If the second call's ctx ends, the first stops
// flushing.
func (s *socket) close(ctx context.Context) error {
	defer context.AfterFunc(ctx, s.peers.CancelLinger)()
	s.closeOnce.Do(func() { s.closeErr = s.shutdown(ctx) })
	return s.closeErr
}

func (s *socket) shutdown(ctx context.Context) error {
	if s.dealer != nil {
		// A requester waits first for its backlog and then for the peers' queues. This
		// timer limits both waits together to the linger setting.
		defer time.AfterFunc(time.Duration(s.endpoint.settings.Linger), s.peers.CancelLinger).Stop()
	}
	switch s.kind {
	case zmq4.Push:
		s.push.Close(ctx)
	case zmq4.Pub:
		s.pub.Close(ctx)
	case zmq4.Dealer:
		s.dealer.close(ctx)
	case zmq4.Router:
		s.stopReading()
		s.router.Close(ctx)
	default:
		s.stopReading()
	}
	err := s.peers.Close(ctx)
	if s.intake != nil {
		s.logUndelivered()
	}
	s.logUnsent()
	s.logRejected()
	return cmp.Or(s.reportUnflushed(), err)
}

// reportUnflushed logs and returns an error if peers had not read all their messages at shutdown.
func (s *socket) reportUnflushed() error {
	peers := s.peers.Unflushed()
	if len(peers) == 0 {
		return nil
	}
	const fix = "make the receivers read sooner, or raise the shutdown timeout"
	s.endpoint.log.Warn("messages may be lost: receivers had not read them at shutdown", "address", s.address(), "peers", peers, "fix", fix)
	return fmt.Errorf("%w: receivers on %s had not read them at shutdown; %s", pluginapi.ErrUnflushed, s.address(), fix)
}

// logRejected logs the totals of rejected and dropped connections, because the
// individual log lines are rate-limited.
func (s *socket) logRejected() {
	c := s.peers.Counters()
	if s.endpoint.bind == nil || c.Failed+c.TooMany+c.Dropped == 0 {
		return
	}
	s.endpoint.log.Info("total connections rejected or closed", "address", s.address(),
		"no_peer", c.Failed, "too_many", c.TooMany, "peers", c.Dropped)
}

// logUnsent logs the totals of messages that peers missed, because the individual log
// lines are rate-limited.
func (s *socket) logUnsent() {
	switch {
	case s.pub != nil:
		if dropped, unwritten := s.pub.Totals(); dropped+unwritten > 0 {
			s.endpoint.log.Warn("total messages missed by subscribers", "address", s.address(), "dropped", dropped, "unwritten", unwritten)
		}
	case s.router != nil:
		if lost := s.router.Lost(); lost > 0 {
			s.endpoint.log.Warn("total replies not sent", "address", s.address(), "lost", lost)
		}
	}
}

// logUndelivered counts and logs the received and loopback messages that were never
// delivered.
func (s *socket) logUndelivered() {
	undelivered := s.intake.Undelivered()
	if undelivered.Messages == 0 && undelivered.Loopback == 0 {
		return
	}
	s.endpoint.lost.Add(undelivered.Messages + undelivered.Loopback)
	args := []any{"subscription", s.subName, "read", undelivered.Messages, "bytes", undelivered.Bytes, "own", undelivered.Loopback}
	if undelivered.CutOff > 0 {
		args = append(args, "cut_off", undelivered.CutOff)
	}
	s.endpoint.log.Warn("messages are lost: the subscription closed before handling them; stop senders first", args...)
}

// SPDX-License-Identifier: Apache-2.0

package link

import (
	"context"
	"io"
	"sync"

	"github.com/longshore-go/longshore/core"
)

// localQueueSize is how many messages each direction of a local stream buffers before
// its sender blocks.
const localQueueSize = 16

// localStream is an in-process bidirectional stream. The host sends Up values and the
// server sends Down values. Frames still queued when it ends are left to the garbage
// collector.
type localStream[Up, Down any] struct {
	link      *LocalLink
	hostCtx   context.Context // canceling it ends the stream
	serverCtx context.Context
	toServer  chan Up
	toHost    chan Down

	closeOnce  sync.Once
	halfClosed chan struct{} // closed by CloseSend
	returned   chan struct{} // closed when the server's handler has returned
	err        error         // the server's error, valid once the channel above is closed
}

// openLocal opens a stream and runs serve in a goroutine. serve must return when the
// stream's context ends.
func openLocal[Up, Down any](
	ctx context.Context, l *LocalLink, serve func(*localStream[Up, Down]) error,
) (*localStream[Up, Down], error) {
	server, done, err := l.beginCall(ctx)
	if err != nil {
		return nil, err
	}
	s := &localStream[Up, Down]{
		link: l, hostCtx: ctx, serverCtx: server,
		toServer: make(chan Up, localQueueSize), toHost: make(chan Down, localQueueSize),
		halfClosed: make(chan struct{}), returned: make(chan struct{}),
	}
	go func() {
		defer done()
		s.err = serve(s)
		close(s.returned)
	}()
	return s, nil
}

// Context returns the server's context.
func (s *localStream[Up, Down]) Context() context.Context { return s.serverCtx }

// CloseSend half-closes the stream: the server receives what is queued and
// then io.EOF.
func (s *localStream[Up, Down]) CloseSend() error {
	s.closeOnce.Do(func() { close(s.halfClosed) })
	return nil
}

func (s *localStream[Up, Down]) hostSend(v Up) error {
	select {
	case <-s.halfClosed:
		return &core.Fault{Code: core.FaultInternal, Message: "send after half-close"}
	case <-s.returned:
		return io.EOF
	default:
	}
	if err := s.link.endError(s.hostCtx); err != nil {
		return err
	}
	select {
	case s.toServer <- v:
		return nil
	case <-s.returned:
		return io.EOF
	case <-s.hostCtx.Done():
	case <-s.link.ctx.Done():
	}
	return s.link.endError(s.hostCtx)
}

func (s *localStream[Up, Down]) hostRecv() (v Down, err error) {
	if err := s.link.endError(s.hostCtx); err != nil {
		return v, err
	}
	select {
	case v = <-s.toHost:
		return v, nil
	case <-s.returned:
	case <-s.hostCtx.Done():
		return v, s.link.endError(s.hostCtx)
	case <-s.link.ctx.Done():
		return v, s.link.endError(s.hostCtx)
	}
	select {
	case v = <-s.toHost: // deliver messages sent before the server returned
		return v, nil
	default:
	}
	if s.err == nil {
		return v, io.EOF
	}
	return v, s.link.toHostError(s.hostCtx, s.err)
}

func (s *localStream[Up, Down]) serverSend(v Down) error {
	if err := s.serverCtx.Err(); err != nil {
		return err
	}
	select {
	case s.toHost <- v:
		return nil
	case <-s.serverCtx.Done():
		return s.serverCtx.Err()
	}
}

func (s *localStream[Up, Down]) serverRecv() (v Up, err error) {
	if err := s.serverCtx.Err(); err != nil {
		return v, err
	}
	select {
	case v = <-s.toServer:
		return v, nil
	case <-s.halfClosed:
	case <-s.serverCtx.Done():
		return v, s.serverCtx.Err()
	}
	select {
	case v = <-s.toServer: // deliver messages sent before the half-close
		return v, nil
	default:
		return v, io.EOF
	}
}

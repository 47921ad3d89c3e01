// SPDX-License-Identifier: Apache-2.0

package zmtp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
)

// Stage is a step of the handshake.
type Stage string

// The stages, in their order.
const (
	StageOptions   Stage = "options"     // checking our options, before anything is sent
	StageGreeting  Stage = "greeting"    // reading the peer's signature and version
	StageMechanism Stage = "mechanism"   // checking the security mechanism in the peer's greeting
	StageReady     Stage = "READY"       // reading the READY command, which has the peer's socket type
	StageType      Stage = "socket type" // checking that the socket types are compatible
)

// A HandshakeError reports at which stage and why a handshake failed. It wraps
// context.DeadlineExceeded after a timeout, context.Canceled after cancellation, and
// io.EOF if the peer closed the connection.
type HandshakeError struct {
	Stage Stage
	Err   error
}

// Error names the stage and the reason.
func (e *HandshakeError) Error() string {
	return fmt.Sprintf("ZMTP handshake: %s: %v", e.Stage, e.Err)
}

// Unwrap returns the reason.
func (e *HandshakeError) Unwrap() error { return e.Err }

// handshakeError converts an error from zmq4 to a HandshakeError. It prefers more specific reasons over
// err: first a violation that the guard found, then the reason why ctx ended.
func (g *handshakeGuard) handshakeError(ctx context.Context, err error) *HandshakeError {
	switch cause := context.Cause(ctx); {
	case g.violation != nil:
		return &HandshakeError{Stage: g.stage, Err: g.violation}
	case cause != nil:
		return &HandshakeError{Stage: g.stage, Err: cause}
	case errors.Is(err, os.ErrDeadlineExceeded):
		return &HandshakeError{Stage: g.stage, Err: context.DeadlineExceeded}
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return &HandshakeError{Stage: g.stage, Err: fmt.Errorf("the peer hung up: %w", io.EOF)}
	default:
		return &HandshakeError{Stage: g.stage, Err: err}
	}
}

// A ProtocolError reports that a peer violated ZMTP or exceeded a limit. The rest of
// the stream cannot be parsed, so the caller must close the connection.
type ProtocolError struct {
	Reason string
	Limit  int64 // the limit that was exceeded, or 0
}

// Error returns the reason and any exceeded limit.
func (e *ProtocolError) Error() string {
	if e.Limit == 0 {
		return "ZMTP: " + e.Reason
	}
	return fmt.Sprintf("ZMTP: %s: the limit is %d", e.Reason, e.Limit)
}

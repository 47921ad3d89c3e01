// SPDX-License-Identifier: Apache-2.0

package link

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Limits on a fault in a gRPC status. A status is sent in HTTP/2 trailers, which have
// their own size limit.
const (
	maxFaultMessageBytes = 16 << 10
	maxDiagnostics       = 64
)

// AsFault returns the *core.Fault in err's chain, or nil for a nil error. Context
// errors become FaultCanceled or FaultTimeout, and all others become FaultInternal.
func AsFault(err error) *core.Fault {
	var f *core.Fault
	switch {
	case err == nil:
		return nil
	case errors.As(err, &f):
		return f
	case errors.Is(err, context.Canceled):
		return &core.Fault{Code: core.FaultCanceled, Message: err.Error(), Transient: true}
	case errors.Is(err, context.DeadlineExceeded):
		return &core.Fault{Code: core.FaultTimeout, Message: err.Error(), Transient: true}
	}
	return &core.Fault{Code: core.FaultInternal, Message: err.Error()}
}

// toStatus converts err to a gRPC status with the fault as a detail. The status has the
// closest gRPC code, for clients that ignore details.
func toStatus(err error) error {
	f := AsFault(err)
	if len(f.Message) > maxFaultMessageBytes || len(f.Diagnostics) > maxDiagnostics {
		short := *f
		short.Message = f.Message[:min(len(f.Message), maxFaultMessageBytes)]
		short.Diagnostics = f.Diagnostics[:min(len(f.Diagnostics), maxDiagnostics)]
		f = &short
	}
	p := convert.FromFault(f)
	for _, d := range p.GetDiagnostics() {
		d.Message = d.GetMessage()[:min(len(d.GetMessage()), maxFaultMessageBytes/16)]
		d.Fix = d.GetFix()[:min(len(d.GetFix()), maxFaultMessageBytes/16)]
		d.Message, d.Fix = convert.ValidUTF8(d.Message), convert.ValidUTF8(d.Fix)
	}
	st, err := status.New(toCode(f.Code), p.GetMessage()).WithDetails(p)
	if err != nil {
		return status.Error(codes.Internal, f.Message)
	}
	return st.Err()
}

func toCode(c core.FaultCode) codes.Code {
	switch c {
	case core.FaultInvalid:
		return codes.InvalidArgument
	case core.FaultUnsupported:
		return codes.Unimplemented
	case core.FaultNotFound:
		return codes.NotFound
	case core.FaultDenied:
		return codes.PermissionDenied
	case core.FaultConflict:
		return codes.FailedPrecondition
	case core.FaultTooLarge:
		return codes.OutOfRange
	case core.FaultUnavailable:
		return codes.Unavailable
	case core.FaultTimeout:
		return codes.DeadlineExceeded
	case core.FaultCanceled:
		return codes.Canceled
	case core.FaultExhausted:
		return codes.ResourceExhausted
	case core.FaultClosed:
		return codes.Aborted
	default:
		return codes.Internal
	}
}

// fromCode returns the fault code for a status without a fault detail.
func fromCode(c codes.Code) core.FaultCode {
	switch c {
	case codes.InvalidArgument:
		return core.FaultInvalid
	case codes.Unimplemented:
		return core.FaultUnsupported
	case codes.NotFound:
		return core.FaultNotFound
	case codes.PermissionDenied, codes.Unauthenticated:
		return core.FaultDenied
	case codes.FailedPrecondition, codes.AlreadyExists:
		return core.FaultConflict
	case codes.OutOfRange:
		return core.FaultTooLarge
	case codes.DeadlineExceeded:
		return core.FaultTimeout
	case codes.ResourceExhausted:
		return core.FaultExhausted
	case codes.Aborted:
		return core.FaultClosed
	default:
		return core.FaultInternal
	}
}

// toHostError converts a gRPC error for the host. It returns the plugin's fault if the
// status has one, the context's error if ctx has ended, and a *LostError if the
// connection broke or was closed locally. A plugin that returns UNAVAILABLE or
// CANCELLED attaches a fault, which distinguishes those errors from a lost connection.
func toHostError(ctx context.Context, err error) error {
	if err == nil || errors.Is(err, io.EOF) {
		return err
	}
	st, _ := status.FromError(err)
	for _, detail := range st.Details() {
		if f, ok := detail.(*transportpb.Fault); ok {
			return convert.ToFault(f)
		}
	}
	if err := contextError(ctx); err != nil {
		return err
	}
	if st.Code() == codes.Unavailable || st.Code() == codes.Canceled {
		return &LostError{Cause: err}
	}
	return &core.Fault{Code: fromCode(st.Code()), Message: st.Message()}
}

// contextError is like ctx.Err, but also checks the deadline against the clock. The
// server's deadline error can arrive before the local timer fires.
func contextError(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if d, ok := ctx.Deadline(); ok && !d.After(time.Now()) {
		return context.DeadlineExceeded
	}
	return nil
}

// errHostGone is returned by a plugin's stream when the host disconnects. It wraps
// context.Canceled, so plugins can treat it like a stream that the host canceled.
var errHostGone = fmt.Errorf("host disconnected: %w", context.Canceled)

// toPluginError converts a stream error for the plugin. It returns io.EOF, the context's
// error, errHostGone, or a fault for an unreadable frame.
func toPluginError(ctx context.Context, err error) error {
	switch {
	case err == nil || errors.Is(err, io.EOF):
		return err
	case ctx.Err() != nil:
		return ctx.Err()
	}
	st, _ := status.FromError(err)
	switch st.Code() {
	case codes.Unavailable, codes.Canceled:
		return errHostGone
	case codes.ResourceExhausted:
		return &core.Fault{Code: core.FaultTooLarge, Message: st.Message()}
	default:
		return &core.Fault{Code: core.FaultInvalid, Message: st.Message()}
	}
}

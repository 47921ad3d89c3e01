// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"context"
	"errors"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/longshore-go/longshore/internal/wire/transportpb"
)

// serviceDesc describes the gRPC service by hand, in place of generated stubs.
func serviceDesc() *grpc.ServiceDesc {
	d := &grpc.ServiceDesc{ServiceName: "longshore.transport.v1.TransportService", HandlerType: (*any)(nil)}
	addUnary(d, "Describe", (*plugin).describe)
	addUnary(d, "Configure", (*plugin).configure)
	addUnary(d, "Inspect", (*plugin).inspect)
	addUnary(d, "Connect", (*plugin).connect)
	addUnary(d, "Request", (*plugin).request)
	addUnary(d, "Close", (*plugin).close)
	for name, serve := range map[string]func(*plugin, grpc.ServerStream) error{
		"Subscribe": (*plugin).subscribe, "Publish": (*plugin).publish, "Supervise": (*plugin).supervise,
	} {
		d.Streams = append(d.Streams, grpc.StreamDesc{
			StreamName: name, ClientStreams: true, ServerStreams: true,
			Handler: func(p any, s grpc.ServerStream) error { return asStatus(serve(p.(*plugin), s)) },
		})
	}
	return d
}

func addUnary[In, Out any](d *grpc.ServiceDesc, name string, call func(*plugin, context.Context, *In) (*Out, error)) {
	d.Methods = append(d.Methods, grpc.MethodDesc{
		MethodName: name,
		Handler: func(p any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
			in := new(In)
			if err := decode(in); err != nil {
				return nil, err
			}
			out, err := call(p.(*plugin), ctx, in)
			if err != nil {
				return nil, asStatus(err)
			}
			return out, nil
		},
	})
}

type faultError struct{ *pb.Fault }

func (r *faultError) Error() string { return r.GetMessage() }

// grpcCodes maps fault codes to gRPC codes. Unlisted ones become Internal.
var grpcCodes = map[pb.FaultCode]codes.Code{
	pb.FaultCode_FAULT_CODE_INVALID:     codes.InvalidArgument,
	pb.FaultCode_FAULT_CODE_UNSUPPORTED: codes.Unimplemented,
	pb.FaultCode_FAULT_CODE_NOT_FOUND:   codes.NotFound,
	pb.FaultCode_FAULT_CODE_DENIED:      codes.PermissionDenied,
	pb.FaultCode_FAULT_CODE_CONFLICT:    codes.FailedPrecondition,
	pb.FaultCode_FAULT_CODE_TOO_LARGE:   codes.OutOfRange,
	pb.FaultCode_FAULT_CODE_UNAVAILABLE: codes.Unavailable,
	pb.FaultCode_FAULT_CODE_TIMEOUT:     codes.DeadlineExceeded,
	pb.FaultCode_FAULT_CODE_CANCELED:    codes.Canceled,
	pb.FaultCode_FAULT_CODE_EXHAUSTED:   codes.ResourceExhausted,
	pb.FaultCode_FAULT_CODE_CLOSED:      codes.Aborted,
}

func asStatus(err error) error {
	var r *faultError
	if !errors.As(err, &r) {
		return err
	}
	code, ok := grpcCodes[r.GetCode()]
	if !ok {
		code = codes.Internal
	}
	st, err := status.New(code, r.GetMessage()).WithDetails(r.Fault)
	if err != nil {
		return err
	}
	return st.Err()
}

// ignoreEOF returns nil for io.EOF, which is the host's half-close.
func ignoreEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

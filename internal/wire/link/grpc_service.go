// SPDX-License-Identifier: Apache-2.0

package link

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

const serviceName = "longshore.transport.v1.TransportService"

// Register serves s on r, which must have been created with ServerOptions.
func Register(r grpc.ServiceRegistrar, s Server) { r.RegisterService(serviceDesc(), s) }

// serviceDesc returns the gRPC service description. It is written by hand because the
// streams carry frames instead of generated messages.
func serviceDesc() *grpc.ServiceDesc {
	return &grpc.ServiceDesc{
		ServiceName: serviceName,
		HandlerType: (*Server)(nil),
		Metadata:    transportpb.File_longshore_transport_v1_transport_proto.Path(),
		Methods: []grpc.MethodDesc{
			unaryMethod("Describe", Server.Describe),
			unaryMethod("Configure", Server.Configure),
			unaryMethod("Inspect", Server.Inspect),
			unaryMethod("Connect", Server.Connect),
			unaryMethod("Request", Server.Request),
			unaryMethod("FindDestination", Server.FindDestination),
			unaryMethod("FindSchema", Server.FindSchema),
			unaryMethod("ListQueues", Server.ListQueues),
			unaryMethod("ListQueued", Server.ListQueued),
			unaryMethod("ChangeQueued", Server.ChangeQueued),
			unaryMethod("AbortPublishes", Server.AbortPublishes),
			unaryMethod("Close", Server.Close),
		},
		Streams: []grpc.StreamDesc{
			bidiStream("Subscribe", func(s Server, g grpc.ServerStream) error { return s.Subscribe(&serverSubscribe{stream: g}) }),
			bidiStream("Publish", func(s Server, g grpc.ServerStream) error { return s.Publish(&serverPublish{stream: g}) }),
			bidiStream("Supervise", func(s Server, g grpc.ServerStream) error { return s.Supervise(&serverSupervise{stream: g}) }),
		},
	}
}

// message is a pointer to a generated message.
type message[T any] interface {
	*T
	proto.Message
}

func unaryMethod[In, Out any, PIn message[In], POut message[Out]](
	name string, call func(s Server, ctx context.Context, r *In) (*Out, error),
) grpc.MethodDesc {
	serve := func(s Server, ctx context.Context, r *In) (any, error) {
		out, err := call(s, ctx, r)
		if err != nil {
			return nil, toStatus(err)
		}
		if f := checkResponse(POut(out)); f != nil {
			return nil, toStatus(f)
		}
		return out, nil
	}
	handle := func(server any, ctx context.Context, decode func(any) error, interceptor grpc.UnaryServerInterceptor) (any, error) {
		in := new(In)
		if err := decode(in); err != nil {
			return nil, err
		}
		s := server.(Server)
		if interceptor == nil {
			return serve(s, ctx, in)
		}
		info := &grpc.UnaryServerInfo{Server: server, FullMethod: methodPath(name)}
		return interceptor(ctx, in, info, func(ctx context.Context, in any) (any, error) {
			return serve(s, ctx, in.(*In))
		})
	}
	return grpc.MethodDesc{MethodName: name, Handler: handle}
}

func bidiStream(name string, serve func(s Server, g grpc.ServerStream) error) grpc.StreamDesc {
	return grpc.StreamDesc{
		StreamName:    name,
		ClientStreams: true,
		ServerStreams: true,
		Handler: func(server any, g grpc.ServerStream) error {
			if err := serve(server.(Server), g); err != nil {
				return toStatus(err)
			}
			return nil
		},
	}
}

func methodPath(method string) string { return "/" + serviceName + "/" + method }

func checkSize(m proto.Message) error { return checkLimit(m, frame.MaxWireSize) }

func checkResponse(m proto.Message) error { return checkLimit(m, responseLimit(m)) }

// responseLimit returns the size limit for a plugin's response. Those that carry payloads have a
// higher one.
func responseLimit(m any) int {
	switch m.(type) {
	case *transportpb.RequestResponse, *transportpb.ListQueuedResponse:
		return frame.MaxWireSize
	default:
		return frame.MaxControl
	}
}

func checkLimit(m proto.Message, limit int) error {
	if n := proto.Size(m); n > limit {
		return frame.TooLarge(string(m.ProtoReflect().Descriptor().Name())+" on the wire", n, limit)
	}
	return nil
}

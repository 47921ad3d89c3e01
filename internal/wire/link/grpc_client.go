// SPDX-License-Identifier: Apache-2.0

package link

import (
	"context"
	"slices"

	"google.golang.org/grpc"

	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// NewClient returns a Link that uses conn. The caller remains responsible for closing
// conn.
func NewClient(conn grpc.ClientConnInterface) Link { return &client{conn, callOptions()} }

type client struct {
	conn    grpc.ClientConnInterface
	options []grpc.CallOption
}

func call[Out, In any, PIn message[In]](ctx context.Context, c *client, name string, in PIn) (*Out, error) {
	if err := checkSize(in); err != nil {
		return nil, err
	}
	out := new(Out)
	if err := c.conn.Invoke(ctx, methodPath(name), in, out, withRecvLimit(c.options, responseLimit(out))...); err != nil {
		return nil, toHostError(ctx, err)
	}
	return out, nil
}

func (c *client) Describe(ctx context.Context, r *transportpb.DescribeRequest) (*transportpb.DescribeResponse, error) {
	return call[transportpb.DescribeResponse](ctx, c, "Describe", r)
}

func (c *client) Configure(ctx context.Context, r *transportpb.ConfigureRequest) (*transportpb.ConfigureResponse, error) {
	return call[transportpb.ConfigureResponse](ctx, c, "Configure", r)
}

func (c *client) Inspect(ctx context.Context, r *transportpb.InspectRequest) (*transportpb.InspectResponse, error) {
	return call[transportpb.InspectResponse](ctx, c, "Inspect", r)
}

func (c *client) Connect(ctx context.Context, r *transportpb.ConnectRequest) (*transportpb.ConnectResponse, error) {
	return call[transportpb.ConnectResponse](ctx, c, "Connect", r)
}

func (c *client) Request(ctx context.Context, r *transportpb.RequestRequest) (*transportpb.RequestResponse, error) {
	return call[transportpb.RequestResponse](ctx, c, "Request", r)
}

func (c *client) FindDestination(ctx context.Context, r *transportpb.FindDestinationRequest) (*transportpb.FindDestinationResponse, error) {
	return call[transportpb.FindDestinationResponse](ctx, c, "FindDestination", r)
}

func (c *client) FindSchema(ctx context.Context, r *transportpb.FindSchemaRequest) (*transportpb.FindSchemaResponse, error) {
	return call[transportpb.FindSchemaResponse](ctx, c, "FindSchema", r)
}

func (c *client) ListQueues(ctx context.Context, r *transportpb.ListQueuesRequest) (*transportpb.ListQueuesResponse, error) {
	return call[transportpb.ListQueuesResponse](ctx, c, "ListQueues", r)
}

func (c *client) ListQueued(ctx context.Context, r *transportpb.ListQueuedRequest) (*transportpb.ListQueuedResponse, error) {
	return call[transportpb.ListQueuedResponse](ctx, c, "ListQueued", r)
}

func (c *client) ChangeQueued(ctx context.Context, r *transportpb.ChangeQueuedRequest) (*transportpb.ChangeQueuedResponse, error) {
	return call[transportpb.ChangeQueuedResponse](ctx, c, "ChangeQueued", r)
}

func (c *client) AbortPublishes(ctx context.Context, r *transportpb.AbortPublishesRequest) (*transportpb.AbortPublishesResponse, error) {
	return call[transportpb.AbortPublishesResponse](ctx, c, "AbortPublishes", r)
}

func (c *client) Close(ctx context.Context, r *transportpb.CloseRequest) (*transportpb.CloseResponse, error) {
	return call[transportpb.CloseResponse](ctx, c, "Close", r)
}

// withRecvLimit returns a copy of options with a limit on the size of received
// messages.
func withRecvLimit(options []grpc.CallOption, limit int) []grpc.CallOption {
	return append(slices.Clone(options), grpc.MaxCallRecvMsgSize(limit))
}

func (c *client) openStream(ctx context.Context, name string, limit int) (grpc.ClientStream, error) {
	desc := &grpc.StreamDesc{StreamName: name, ClientStreams: true, ServerStreams: true}
	s, err := c.conn.NewStream(ctx, desc, methodPath(name), withRecvLimit(c.options, limit)...)
	if err != nil {
		return nil, toHostError(ctx, err)
	}
	return s, nil
}

func (c *client) Subscribe(ctx context.Context) (SubscribeStream, error) {
	s, err := c.openStream(ctx, "Subscribe", frame.MaxWireSize)
	if err != nil {
		return nil, err
	}
	return &clientSubscribe{ctx: ctx, stream: s}, nil
}

func (c *client) Publish(ctx context.Context) (PublishStream, error) {
	s, err := c.openStream(ctx, "Publish", frame.MaxWireSize)
	if err != nil {
		return nil, err
	}
	return &clientPublish{ctx: ctx, stream: s}, nil
}

func (c *client) Supervise(ctx context.Context) (SuperviseStream, error) {
	s, err := c.openStream(ctx, "Supervise", frame.MaxControl)
	if err != nil {
		return nil, err
	}
	return &clientSupervise{ctx: ctx, stream: s}, nil
}

// clientSubscribe is the host's side of a subscription over gRPC.
type clientSubscribe struct {
	// ctx is the caller's context. The stream's own context cannot show whether the
	// caller canceled, because gRPC cancels it on any stream error.
	ctx    context.Context
	stream grpc.ClientStream
	out    frame.SubscribeRequestEncoder
	in     responseReader
}

func (s *clientSubscribe) Send(r *frame.SubscribeRequest) error {
	if f := s.out.Reset(r); f != nil {
		return f
	}
	for s.out.Next() {
		if err := s.stream.SendMsg(&s.out); err != nil {
			return toHostError(s.ctx, err)
		}
	}
	return nil
}

func (s *clientSubscribe) CloseSend() error { return toHostError(s.ctx, s.stream.CloseSend()) }

func (s *clientSubscribe) Recv(r *frame.SubscribeResponse) error {
	s.in.dst = r
	return toHostError(s.ctx, s.stream.RecvMsg(&s.in))
}

type responseReader struct{ dst *frame.SubscribeResponse }

func (r *responseReader) read(slab *[]byte) error { return frame.DecodeSubscribeResponse(slab, r.dst) }

type clientPublish struct {
	ctx    context.Context // the caller's context; see clientSubscribe.ctx
	stream grpc.ClientStream
	out    frame.PublishEncoder
	in     receiptReader
}

func (s *clientPublish) Send(p *frame.Publishes) error {
	defer p.Release()
	if f := s.out.Reset(p.Items); f != nil {
		return f
	}
	for s.out.Next() {
		if err := s.stream.SendMsg(&s.out); err != nil {
			return toHostError(s.ctx, err)
		}
	}
	return nil
}

func (s *clientPublish) CloseSend() error { return toHostError(s.ctx, s.stream.CloseSend()) }

func (s *clientPublish) Recv(rs []frame.Receipt) ([]frame.Receipt, error) {
	s.in.dst = rs
	err := s.stream.RecvMsg(&s.in)
	rs, s.in.dst = s.in.dst, nil
	return rs, toHostError(s.ctx, err)
}

type receiptReader struct{ dst []frame.Receipt }

func (r *receiptReader) read(slab *[]byte) error {
	defer frame.Pool{}.Put(slab)
	rs, err := frame.DecodeReceipts(*slab, r.dst)
	r.dst = rs
	return err
}

type clientSupervise struct {
	ctx    context.Context // the caller's context; see clientSubscribe.ctx
	stream grpc.ClientStream
}

func (s *clientSupervise) Send(r *transportpb.SuperviseRequest) error {
	if err := checkSize(r); err != nil {
		return err
	}
	return toHostError(s.ctx, s.stream.SendMsg(r))
}

func (s *clientSupervise) CloseSend() error { return toHostError(s.ctx, s.stream.CloseSend()) }

func (s *clientSupervise) Recv() (*transportpb.SuperviseResponse, error) {
	r := &transportpb.SuperviseResponse{}
	if err := s.stream.RecvMsg(r); err != nil {
		return nil, toHostError(s.ctx, err)
	}
	return r, nil
}

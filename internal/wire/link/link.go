// SPDX-License-Identifier: Apache-2.0

// Package link connects a host to one generation of a plugin. The host calls a [Link],
// and the plugin implements a [Server].
//
// [NewClient] and [Register] join the two over gRPC, where package frame encodes the
// deliveries, verdicts, publishes and receipts. [Local] joins them within one process
// and passes the frames through channels. Both have the same limits and errors.
package link

import (
	"context"

	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Link is the host's client for a plugin. Its methods return a *core.Fault if the
// plugin reported an error, a *LostError if the plugin's process or connection ended,
// and ctx's error if ctx ended first.
type Link interface {
	Describe(ctx context.Context, r *transportpb.DescribeRequest) (*transportpb.DescribeResponse, error)
	Configure(ctx context.Context, r *transportpb.ConfigureRequest) (*transportpb.ConfigureResponse, error)
	Inspect(ctx context.Context, r *transportpb.InspectRequest) (*transportpb.InspectResponse, error)
	Connect(ctx context.Context, r *transportpb.ConnectRequest) (*transportpb.ConnectResponse, error)
	// Subscribe opens a subscription's stream; ctx ends it.
	Subscribe(ctx context.Context) (SubscribeStream, error)
	// Publish opens the endpoint's publish stream; ctx ends it.
	Publish(ctx context.Context) (PublishStream, error)
	Request(ctx context.Context, r *transportpb.RequestRequest) (*transportpb.RequestResponse, error)
	FindDestination(ctx context.Context, r *transportpb.FindDestinationRequest) (*transportpb.FindDestinationResponse, error)
	FindSchema(ctx context.Context, r *transportpb.FindSchemaRequest) (*transportpb.FindSchemaResponse, error)
	ListQueues(ctx context.Context, r *transportpb.ListQueuesRequest) (*transportpb.ListQueuesResponse, error)
	ListQueued(ctx context.Context, r *transportpb.ListQueuedRequest) (*transportpb.ListQueuedResponse, error)
	ChangeQueued(ctx context.Context, r *transportpb.ChangeQueuedRequest) (*transportpb.ChangeQueuedResponse, error)
	AbortPublishes(ctx context.Context, r *transportpb.AbortPublishesRequest) (*transportpb.AbortPublishesResponse, error)
	Close(ctx context.Context, r *transportpb.CloseRequest) (*transportpb.CloseResponse, error)
	Supervise(ctx context.Context) (SuperviseStream, error)
}

// SubscribeStream is the host's side of a subscription. One goroutine may send
// while another receives.
type SubscribeStream interface {
	// Send does not retain r after it returns.
	Send(r *frame.SubscribeRequest) error
	CloseSend() error
	// Recv fills r. The caller must release r.Deliveries if it is set. Recv returns
	// io.EOF when the stream ends cleanly.
	Recv(r *frame.SubscribeResponse) error
}

// PublishStream is the host's side of the publish stream.
type PublishStream interface {
	// Send consumes one reference to p.
	Send(p *frame.Publishes) error
	CloseSend() error
	// Recv appends the receipts of one frame to rs.
	Recv(rs []frame.Receipt) ([]frame.Receipt, error)
}

// SuperviseStream is the host's side of the stream for heartbeats and status reports.
type SuperviseStream interface {
	Send(r *transportpb.SuperviseRequest) error
	CloseSend() error
	Recv() (*transportpb.SuperviseResponse, error)
}

// Server is what a plugin serves; the SDK implements it.
type Server interface {
	Describe(ctx context.Context, r *transportpb.DescribeRequest) (*transportpb.DescribeResponse, error)
	Configure(ctx context.Context, r *transportpb.ConfigureRequest) (*transportpb.ConfigureResponse, error)
	Inspect(ctx context.Context, r *transportpb.InspectRequest) (*transportpb.InspectResponse, error)
	Connect(ctx context.Context, r *transportpb.ConnectRequest) (*transportpb.ConnectResponse, error)
	Subscribe(s ServerSubscribeStream) error
	Publish(s ServerPublishStream) error
	Request(ctx context.Context, r *transportpb.RequestRequest) (*transportpb.RequestResponse, error)
	FindDestination(ctx context.Context, r *transportpb.FindDestinationRequest) (*transportpb.FindDestinationResponse, error)
	FindSchema(ctx context.Context, r *transportpb.FindSchemaRequest) (*transportpb.FindSchemaResponse, error)
	ListQueues(ctx context.Context, r *transportpb.ListQueuesRequest) (*transportpb.ListQueuesResponse, error)
	ListQueued(ctx context.Context, r *transportpb.ListQueuedRequest) (*transportpb.ListQueuedResponse, error)
	ChangeQueued(ctx context.Context, r *transportpb.ChangeQueuedRequest) (*transportpb.ChangeQueuedResponse, error)
	AbortPublishes(ctx context.Context, r *transportpb.AbortPublishesRequest) (*transportpb.AbortPublishesResponse, error)
	Close(ctx context.Context, r *transportpb.CloseRequest) (*transportpb.CloseResponse, error)
	Supervise(s ServerSuperviseStream) error
}

// ServerSubscribeStream is the plugin's side of a subscription. One goroutine
// may send while another receives.
type ServerSubscribeStream interface {
	Context() context.Context
	// Send consumes one reference to r.Deliveries, if set. It encodes or copies r
	// before it returns.
	Send(r *frame.SubscribeResponse) error
	// Recv fills r, which is valid until the next Recv. It returns io.EOF after the
	// host calls CloseSend.
	Recv(r *frame.SubscribeRequest) error
}

// CopiesDeliveries reports whether s.Send copies deliveries, so that their memory can
// be reused once it returns. That is true over gRPC. A local link passes the same
// memory to the host.
func CopiesDeliveries(s ServerSubscribeStream) bool {
	_, ok := s.(*serverSubscribe)
	return ok
}

// ServerPublishStream is the plugin's side of the publish stream.
type ServerPublishStream interface {
	Context() context.Context
	Send(rs []frame.Receipt) error
	// Recv returns a frame that the caller must release.
	Recv() (*frame.Publishes, error)
}

// ServerSuperviseStream is the plugin's side of the stream for heartbeats and status reports.
type ServerSuperviseStream interface {
	Context() context.Context
	Send(r *transportpb.SuperviseResponse) error
	Recv() (*transportpb.SuperviseRequest, error)
}

// LostError reports that a plugin's process or connection has ended.
type LostError struct{ Cause error }

// Error names the cause.
func (e *LostError) Error() string {
	if e.Cause == nil {
		return "plugin lost"
	}
	return "plugin lost: " + e.Cause.Error()
}

// Unwrap returns the cause.
func (e *LostError) Unwrap() error { return e.Cause }

// SPDX-License-Identifier: Apache-2.0

package link

import (
	"context"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// LocalLink is a Link to a server in the same process. It passes values and frame
// references without serializing them, so neither side may modify a value after sending
// it. Errors, limits, contexts and stream shutdown behave as they do over gRPC.
type LocalLink struct {
	server Server
	cancel context.CancelCauseFunc // cancels ctx with a *LostError as the cause
	ctx    context.Context
	mu     sync.Mutex // held while a call starts, so that none starts after Break
	calls  sync.WaitGroup
}

// Local returns a link to s.
func Local(s Server) *LocalLink {
	l := &LocalLink{server: s}
	l.ctx, l.cancel = context.WithCancelCause(context.Background())
	return l
}

// Break simulates a crash of the plugin process. The host's calls and streams fail with
// a *LostError, and the server's contexts are canceled.
func (l *LocalLink) Break(cause error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cancel(&LostError{Cause: cause})
}

// Wait blocks until the server has returned from all calls and streams, or ctx ends. No
// new calls start after Break.
func (l *LocalLink) Wait(ctx context.Context) error {
	return monitor.Join(ctx, l.calls.Wait)
}

// beginCall registers a call and returns the server's context, which ends when ctx ends
// or the link breaks. Call done when the server returns.
func (l *LocalLink) beginCall(ctx context.Context) (server context.Context, done func(), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.endError(ctx); err != nil {
		return nil, nil, err
	}
	server, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(l.ctx, cancel)
	l.calls.Add(1)
	return server, func() {
		stop()
		cancel()
		l.calls.Done()
	}, nil
}

// endError returns an error if the link is broken or ctx has ended.
func (l *LocalLink) endError(ctx context.Context) error {
	if l.ctx.Err() != nil {
		return context.Cause(l.ctx)
	}
	return ctx.Err()
}

type callResult[Out any] struct {
	out *Out
	err error
}

// localCall calls a server method in a goroutine. Like a gRPC call, it returns early if ctx ends.
func localCall[In, Out any, PIn message[In], POut message[Out]](
	ctx context.Context, l *LocalLink, in PIn, call func(ctx context.Context, r *In) (*Out, error),
) (*Out, error) {
	if err := checkSize(in); err != nil {
		return nil, err
	}
	server, done, err := l.beginCall(ctx)
	if err != nil {
		return nil, err
	}
	results := make(chan callResult[Out], 1)
	go func() {
		defer done()
		out, err := call(server, in)
		if err == nil {
			err = checkResponse(POut(out))
		}
		results <- callResult[Out]{out, err}
	}()
	select {
	case r := <-results:
		if r.err != nil {
			return nil, l.toHostError(ctx, r.err)
		}
		return r.out, nil
	case <-ctx.Done():
	case <-l.ctx.Done():
	}
	return nil, l.endError(ctx)
}

// toHostError converts a server's error to the one that the host receives.
func (l *LocalLink) toHostError(ctx context.Context, err error) error {
	if endErr := l.endError(ctx); endErr != nil {
		return endErr
	}
	return AsFault(err)
}

// Describe implements [Link].
func (l *LocalLink) Describe(ctx context.Context, r *transportpb.DescribeRequest) (*transportpb.DescribeResponse, error) {
	return localCall(ctx, l, r, l.server.Describe)
}

// Configure implements [Link].
func (l *LocalLink) Configure(ctx context.Context, r *transportpb.ConfigureRequest) (*transportpb.ConfigureResponse, error) {
	return localCall(ctx, l, r, l.server.Configure)
}

// Inspect implements [Link].
func (l *LocalLink) Inspect(ctx context.Context, r *transportpb.InspectRequest) (*transportpb.InspectResponse, error) {
	return localCall(ctx, l, r, l.server.Inspect)
}

// Connect implements [Link].
func (l *LocalLink) Connect(ctx context.Context, r *transportpb.ConnectRequest) (*transportpb.ConnectResponse, error) {
	return localCall(ctx, l, r, l.server.Connect)
}

// Request implements [Link].
func (l *LocalLink) Request(ctx context.Context, r *transportpb.RequestRequest) (*transportpb.RequestResponse, error) {
	return localCall(ctx, l, r, l.server.Request)
}

// FindDestination implements [Link].
func (l *LocalLink) FindDestination(ctx context.Context, r *transportpb.FindDestinationRequest) (*transportpb.FindDestinationResponse, error) {
	return localCall(ctx, l, r, l.server.FindDestination)
}

// FindSchema implements [Link].
func (l *LocalLink) FindSchema(ctx context.Context, r *transportpb.FindSchemaRequest) (*transportpb.FindSchemaResponse, error) {
	return localCall(ctx, l, r, l.server.FindSchema)
}

// ListQueues implements [Link].
func (l *LocalLink) ListQueues(ctx context.Context, r *transportpb.ListQueuesRequest) (*transportpb.ListQueuesResponse, error) {
	return localCall(ctx, l, r, l.server.ListQueues)
}

// ListQueued implements [Link].
func (l *LocalLink) ListQueued(ctx context.Context, r *transportpb.ListQueuedRequest) (*transportpb.ListQueuedResponse, error) {
	return localCall(ctx, l, r, l.server.ListQueued)
}

// ChangeQueued implements [Link].
func (l *LocalLink) ChangeQueued(ctx context.Context, r *transportpb.ChangeQueuedRequest) (*transportpb.ChangeQueuedResponse, error) {
	return localCall(ctx, l, r, l.server.ChangeQueued)
}

// AbortPublishes implements [Link].
func (l *LocalLink) AbortPublishes(ctx context.Context, r *transportpb.AbortPublishesRequest) (*transportpb.AbortPublishesResponse, error) {
	return localCall(ctx, l, r, l.server.AbortPublishes)
}

// Close implements [Link].
func (l *LocalLink) Close(ctx context.Context, r *transportpb.CloseRequest) (*transportpb.CloseResponse, error) {
	return localCall(ctx, l, r, l.server.Close)
}

// Subscribe opens a subscription's stream.
func (l *LocalLink) Subscribe(ctx context.Context) (SubscribeStream, error) {
	s, err := openLocal(ctx, l, func(s *localStream[*localRequest, frame.SubscribeResponse]) error {
		return l.server.Subscribe(&localServerSubscribe{localStream: s})
	})
	if err != nil {
		return nil, err
	}
	return &localSubscribe{s}, nil
}

// Publish opens the publish stream.
func (l *LocalLink) Publish(ctx context.Context) (PublishStream, error) {
	s, err := openLocal(ctx, l, func(s *localStream[*frame.Publishes, []frame.Receipt]) error {
		return l.server.Publish(&localServerPublish{s})
	})
	if err != nil {
		return nil, err
	}
	return &localPublish{s}, nil
}

// Supervise opens the supervision stream.
func (l *LocalLink) Supervise(ctx context.Context) (SuperviseStream, error) {
	s, err := openLocal(ctx, l, func(s *localStream[*transportpb.SuperviseRequest, *transportpb.SuperviseResponse]) error {
		return l.server.Supervise(&localServerSupervise{s})
	})
	if err != nil {
		return nil, err
	}
	return &localSupervise{s}, nil
}

// clone copies a generated message, so that the sender can reuse it.
func clone[T proto.Message](m T) T { return proto.CloneOf(m) }

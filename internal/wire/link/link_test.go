// SPDX-License-Identifier: Apache-2.0

package link_test

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/wire/link"
	pb "github.com/longshore-go/longshore/internal/wire/transportpb"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// server is a fake plugin whose methods call these function fields. A nil field yields FaultUnsupported.
type server struct {
	describe  func(ctx context.Context, r *pb.DescribeRequest) (*pb.DescribeResponse, error)
	request   func(ctx context.Context, r *pb.RequestRequest) (*pb.RequestResponse, error)
	subscribe func(s link.ServerSubscribeStream) error
	publish   func(s link.ServerPublishStream) error
	supervise func(s link.ServerSuperviseStream) error
}

var errUnsupported = &core.Fault{Code: core.FaultUnsupported, Message: "not here"}

func (s *server) Describe(ctx context.Context, r *pb.DescribeRequest) (*pb.DescribeResponse, error) {
	if s.describe == nil {
		return &pb.DescribeResponse{Name: "test", Version: r.GetHost()}, nil
	}
	return s.describe(ctx, r)
}

func (s *server) Configure(_ context.Context, r *pb.ConfigureRequest) (*pb.ConfigureResponse, error) {
	return &pb.ConfigureResponse{Fault: &pb.Fault{Message: r.GetEndpoint()}}, nil
}

func (s *server) Inspect(_ context.Context, r *pb.InspectRequest) (*pb.InspectResponse, error) {
	return &pb.InspectResponse{Registrations: make([]*pb.RegistrationReport, len(r.GetRegistrations()))}, nil
}

func (s *server) Connect(_ context.Context, r *pb.ConnectRequest) (*pb.ConnectResponse, error) {
	return &pb.ConnectResponse{Resume: r.GetResume()}, nil
}

func (s *server) Request(ctx context.Context, r *pb.RequestRequest) (*pb.RequestResponse, error) {
	if s.request == nil {
		return nil, errUnsupported
	}
	return s.request(ctx, r)
}

func (s *server) FindDestination(context.Context, *pb.FindDestinationRequest) (*pb.FindDestinationResponse, error) {
	return nil, errUnsupported
}

func (s *server) FindSchema(context.Context, *pb.FindSchemaRequest) (*pb.FindSchemaResponse, error) {
	return nil, errUnsupported
}

func (s *server) ListQueues(context.Context, *pb.ListQueuesRequest) (*pb.ListQueuesResponse, error) {
	return nil, errUnsupported
}

func (s *server) ListQueued(context.Context, *pb.ListQueuedRequest) (*pb.ListQueuedResponse, error) {
	return nil, errUnsupported
}

func (s *server) ChangeQueued(context.Context, *pb.ChangeQueuedRequest) (*pb.ChangeQueuedResponse, error) {
	return nil, errUnsupported
}

func (s *server) AbortPublishes(context.Context, *pb.AbortPublishesRequest) (*pb.AbortPublishesResponse, error) {
	return nil, errUnsupported
}

func (s *server) Close(context.Context, *pb.CloseRequest) (*pb.CloseResponse, error) {
	return &pb.CloseResponse{Resume: []byte("port 4711")}, nil
}

func (s *server) Subscribe(st link.ServerSubscribeStream) error {
	if s.subscribe == nil {
		return errUnsupported
	}
	return s.subscribe(st)
}

func (s *server) Publish(st link.ServerPublishStream) error {
	if s.publish == nil {
		return errUnsupported
	}
	return s.publish(st)
}

func (s *server) Supervise(st link.ServerSuperviseStream) error {
	if s.supervise == nil {
		return errUnsupported
	}
	return s.supervise(st)
}

// opener opens a link to s. Calling the returned function die simulates a plugin crash.
type opener func(t testing.TB, s link.Server) (l link.Link, die func())

// forEachLink runs test over each kind of link, in a synctest bubble: a wait that never
// ends is reported as a deadlock.
func forEachLink(t *testing.T, test func(t *testing.T, open opener)) {
	t.Helper()
	for name, open := range map[string]opener{"grpc": overGRPC, "local": overLocal} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, open) })
		})
	}
}

func overLocal(t testing.TB, s link.Server) (link.Link, func()) {
	l := link.Local(s)
	t.Cleanup(func() {
		l.Break(errors.New("end of test"))
		if err := l.Wait(context.Background()); err != nil {
			t.Errorf("server goes on after the end: %v", err)
		}
	})
	return l, func() { l.Break(errors.New("killed")) }
}

// overGRPC serves s on an in-memory connection.
func overGRPC(t testing.TB, s link.Server) (link.Link, func()) {
	g := grpc.NewServer(link.ServerOptions()...)
	link.Register(g, s)
	conn := serve(t, g)
	return link.NewClient(conn), g.Stop
}

// serve runs g on an in-memory listener and returns a connection to it.
func serve(t testing.TB, g *grpc.Server) *grpc.ClientConn {
	t.Helper()
	l := bufconn.Listen(256 << 10)
	served := make(chan error, 1)
	go func() { served <- g.Serve(l) }()
	dial := func(ctx context.Context, _ string) (net.Conn, error) { return l.DialContext(ctx) }
	conn, err := grpc.NewClient("passthrough:///plugin", grpc.WithContextDialer(dial), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := conn.Close(); err != nil {
			t.Error(err)
		}
		g.Stop()
		if err := <-served; err != nil && !errors.Is(err, grpc.ErrServerStopped) { // Stop may precede Serve
			t.Error(err)
		}
	})
	return conn
}

// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// defaultAbandonTimeout is how long the server waits for a canceled transport call. It
// then logs an error and abandons the call, so that a transport that ignores its
// context cannot block shutdown.
const defaultAbandonTimeout = 5 * time.Second

// serverOptions configures a server.
type serverOptions struct {
	Logger *slog.Logger   // passed as Settings.Logger; nil discards logs
	Level  *slog.LevelVar // the host sets the log level through it; optional
	Stdio  *Stdio         // the host's stdin and stdout; optional
	// AbandonTimeout overrides defaultAbandonTimeout if it is not 0.
	AbandonTimeout time.Duration
}

// server implements the plugin protocol (link.Server) for one endpoint of a Transport.
// It enforces the call order, validates the transport's results and recovers from its
// panics.
//
// The protocol has three kinds of streams. A [subscription] serves each Subscribe
// stream, and a [publisher] serves the Publish stream. The state of the Supervise
// stream, which carries heartbeats, is in [supervision].
type server struct {
	transport Transport
	options   serverOptions
	log       *slog.Logger

	// ctx is passed to Conn.Publish. It is canceled when shutdown finishes.
	ctx    context.Context //nolint:containedctx // lives as long as the server
	cancel context.CancelFunc

	// lifecycleLock serializes Describe, Configure, Inspect, Connect and Close. It is a
	// channel so that waiting can be canceled.
	lifecycleLock chan struct{}

	validOptions frame.OptionCache // publish options that passed validation

	mu          sync.Mutex
	description *description
	endpoint    Endpoint
	inspected   *inspectedCapabilities
	conn        Conn
	closed      bool
	shutdown    *shutdownState           // nil until shutdown begins
	subs        map[uint32]*subscription // open subscriptions, by registration id
	publisher   *publisher               // nil unless the publish stream is open
	supervision supervision
}

func newServer(t Transport, o serverOptions) *server {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.AbandonTimeout == 0 {
		o.AbandonTimeout = defaultAbandonTimeout
	}
	ctx, cancel := context.WithCancel(context.Background())
	s := &server{
		transport: t, options: o, log: o.Logger, ctx: ctx, cancel: cancel,
		lifecycleLock: make(chan struct{}, 1),
		subs:          make(map[uint32]*subscription),
	}
	s.supervision.init(s.log)
	return s
}

func (s *server) lockLifecycle(ctx context.Context, call string) error {
	select {
	case s.lifecycleLock <- struct{}{}:
		return nil
	case <-ctx.Done():
		return toFault(call, ctx.Err())
	}
}

func (s *server) unlockLifecycle() { <-s.lifecycleLock }

// Describe returns the transport's validated description.
func (s *server) Describe(ctx context.Context, _ *transportpb.DescribeRequest) (*transportpb.DescribeResponse, error) {
	if err := s.lockLifecycle(ctx, "describe"); err != nil {
		return nil, err
	}
	defer s.unlockLifecycle()
	d, err := s.describe()
	if err != nil {
		return nil, err
	}
	return d.toProto(), nil
}

// describe calls the transport's Describe once and caches the result. The caller holds
// lifecycleLock.
func (s *server) describe() (*description, error) {
	s.mu.Lock()
	d := s.description
	s.mu.Unlock()
	if d != nil {
		return d, nil
	}
	d, err := describe(s.log, s.transport)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	s.description = d
	s.mu.Unlock()
	return d, nil
}

// Configure validates the settings and passes them to the transport.
func (s *server) Configure(ctx context.Context, r *transportpb.ConfigureRequest) (*transportpb.ConfigureResponse, error) {
	if err := s.lockLifecycle(ctx, "configure"); err != nil {
		return nil, err
	}
	defer s.unlockLifecycle()
	d, err := s.describe()
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	configured, closed := s.endpoint != nil, s.closed
	s.mu.Unlock()
	switch {
	case closed:
		return nil, closedFault("configure")
	case configured:
		return nil, outOfOrderFault("configure", "the endpoint is already configured")
	}
	if f := s.configure(d, r); f != nil {
		return &transportpb.ConfigureResponse{Fault: convert.FromFault(f)}, nil
	}
	return &transportpb.ConfigureResponse{}, nil
}

// configure creates the endpoint. Its fault is sent in the response, not as an RPC
// error.
func (s *server) configure(d *description, r *transportpb.ConfigureRequest) *core.Fault {
	options, diags := d.spec.Settings.parseOptions(append([]byte(nil), r.GetSettings()...))
	if len(diags) > 0 {
		return &core.Fault{
			Code: core.FaultInvalid, Message: "settings of transport " + d.spec.Name, Diagnostics: diags,
		}
	}
	settings := Settings{
		Options: options, Endpoint: r.GetEndpoint(), Generation: r.GetGeneration(), Logger: s.log, Lost: &s.supervision.lost,
	}
	if r.GetStdio() {
		if s.options.Stdio == nil {
			return newFault(core.FaultInternal, "configure: the host's stdin and stdout did not reach the plugin")
		}
		settings.Stdio = s.options.Stdio
	} else if d.spec.WantsStdio {
		return newFault(core.FaultInvalid,
			"transport %s reads and writes the host's stdin and stdout: attach its endpoint with stdio", d.spec.Name)
	}
	var (
		endpoint Endpoint
		err      error
	)
	if f := guard.Transport(s.log, "Configure", func() { endpoint, err = s.transport.Configure(settings) }); f != nil {
		return f
	}
	if err != nil {
		f := toFault("configure", err)
		if _, isFault := err.(*core.Fault); !isFault && f.Code == core.FaultInternal { //nolint:errorlint // only an unwrapped fault keeps FaultInternal
			f.Code = core.FaultInvalid
		}
		return f
	}
	if endpoint == nil {
		return contractFault("Configure", "endpoint", "is nil without an error", "return an Endpoint or an error")
	}
	s.mu.Lock()
	s.endpoint = endpoint
	s.mu.Unlock()
	return nil
}

// Connect opens the endpoint.
func (s *server) Connect(ctx context.Context, r *transportpb.ConnectRequest) (*transportpb.ConnectResponse, error) {
	if err := s.lockLifecycle(ctx, "connect"); err != nil {
		return nil, err
	}
	defer s.unlockLifecycle()
	s.mu.Lock()
	d, endpoint, connected, closed := s.description, s.endpoint, s.conn != nil, s.closed
	s.mu.Unlock()
	switch {
	case closed:
		return nil, closedFault("connect")
	case endpoint == nil:
		return nil, outOfOrderFault("connect", "call configure first")
	case connected:
		return nil, outOfOrderFault("connect", "the endpoint is already connected")
	}
	var resume []byte
	if len(r.GetResume()) > 0 {
		resume = append(resume, r.GetResume()...)
	}
	var (
		conn Conn
		err  error
	)
	if f := guard.Transport(s.log, "Connect", func() { conn, err = endpoint.Connect(ctx, resume) }); f != nil {
		return nil, f
	}
	switch {
	case err != nil:
		return nil, toFault("connect", err)
	case conn == nil:
		return nil, contractFault("Connect", "conn", "is nil without an error", "return a Conn or an error")
	}
	if f := d.checkConn(conn); f != nil {
		s.discardConn(ctx, conn)
		return nil, f
	}
	if p, ok := conn.(SubscriptionPruner); ok && d.spec.PrunesSubscriptions {
		s.prune(p, r.GetRecordedSubscriptions())
	}
	s.mu.Lock()
	closed = s.closed
	if !closed {
		s.conn = conn
	}
	s.mu.Unlock()
	if closed {
		s.discardConn(ctx, conn)
		return nil, closedFault("connect")
	}
	s.registerCallbacks(d, conn)
	_, finds := conn.(DestinationFinder)
	_, findsSources := conn.(SourceFinder)
	_, findsSchemas := conn.(SchemaFinder)
	_, aborts := conn.(PublishAborter)
	return &transportpb.ConnectResponse{
		Resume: s.supervision.takeResumeState(), Addresses: s.addresses(conn), FindsDestinations: finds, AbortsPublishes: aborts,
		FindsSchemas: findsSchemas, FindsSources: findsSources, QueueStore: s.queueStore(conn),
	}, nil
}

func (s *server) prune(p SubscriptionPruner, recorded []*transportpb.Queue) {
	var all []Queue
	for _, q := range recorded {
		all = append(all, Queue{Name: q.GetName(), Group: q.GetGroup()})
	}
	_ = guard.Transport(s.log, "PruneSubscriptions", func() { p.PruneSubscriptions(all) }) // ignore a panic, which the guard has logged
}

func (s *server) addresses(conn Conn) []string {
	a, ok := conn.(Addresser)
	if !ok {
		return nil
	}
	var all []string
	_ = guard.Transport(s.log, "Addresses", func() { all = a.Addresses() }) // ignore a panic, which the guard has logged
	kept, omitted := convert.Addresses(all)
	if omitted > 0 {
		s.log.Error("omitted transport addresses that exceed the limits or are not printable", "addresses", omitted, "kept", len(kept))
	}
	return kept
}

// registerCallbacks gives conn the callbacks through which it reports its [LinkState]
// and the state that the next plugin process resumes from (see [Resumer]).
func (s *server) registerCallbacks(d *description, conn Conn) {
	if l, ok := conn.(LinkReporter); ok && d.spec.LinkStates {
		_ = guard.Transport(s.log, "ReportLink", func() { l.ReportLink(s.supervision.reportLinkState) }) // ignore a panic, which the guard has logged
	}
	if p, ok := conn.(Resumer); ok {
		_ = guard.Transport(s.log, "ReportResume", func() { p.ReportResume(s.supervision.reportResumeState) })
	}
}

// requireConn returns the connection, or a fault if the endpoint is closed or not
// connected yet.
func (s *server) requireConn(call string) (*description, Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closed:
		return nil, nil, closedFault(call)
	case s.conn == nil:
		return nil, nil, outOfOrderFault(call, "call connect first")
	}
	return s.description, s.conn, nil
}

func closedFault(call string) *core.Fault {
	return newFault(core.FaultClosed, "%s: the endpoint is closed", call)
}

// discardConn closes a new connection that the server will not use.
func (s *server) discardConn(ctx context.Context, conn Conn) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.options.AbandonTimeout)
	defer cancel()
	if _, err := s.closeConn(ctx, conn, closeGrace, false); err != nil {
		s.log.Warn("close connection", "error", err)
	}
}

// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/faulty"
	pb "github.com/longshore-go/longshore/internal/wire/transportpb"
)

type state int

const (
	stateNew state = iota
	stateConfigured
	stateConnected
	stateClosed
)

// requiredCall names the RPC that leads to each state.
var requiredCall = map[state]string{stateConfigured: "Configure", stateConnected: "Connect"}

// plugin serves the one endpoint of this process.
type plugin struct {
	behavior atomic.Pointer[faulty.Behavior]
	store    *store
	link     *link
	idleSubs atomic.Int32 // number of subscriptions that are waiting for messages

	tookOver atomic.Bool // in group mode, true if another process owned the queues at Connect

	mu                   sync.Mutex
	describeCalls        int
	state                state
	connecting           bool
	settings             settings
	subs                 map[uint32]*subscription // by registration id
	activePublisher      *publisher
	supervised           bool
	leakedMemory         [][]byte // memory that the leak defects keep alive
	blockedRegistrations sync.Map // ids of the subscriptions that a defect prevents from reopening
	cancelledDeliveries  sync.Map // for the AcksCancelledStream defect: the unacked messages of each queue's last cancelled stream
}

func newPlugin() *plugin {
	return &plugin{store: newStore(), link: newLink(), subs: map[uint32]*subscription{}}
}

func (p *plugin) requireState(call string, want state) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.requireStateLocked(call, want)
}

// requireStateLocked is requireState for callers that hold p.mu.
func (p *plugin) requireStateLocked(call string, want state) error {
	switch {
	case p.state == stateClosed:
		return asError(fault(closed, "%s: the endpoint is closed", call))
	case p.state < want:
		return asError(fault(conflict, "%s: %s has to be called before", call, requiredCall[p.state+1]))
	}
	return nil
}

func (p *plugin) configure(_ context.Context, r *pb.ConfigureRequest) (*pb.ConfigureResponse, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.requireStateLocked("configure", stateNew); err != nil {
		return nil, err
	}
	behavior := p.behavior.Load()
	if p.describeCalls == 0 {
		return nil, asError(fault(conflict, "configure: Describe has to be called before"))
	}
	if p.state != stateNew && !behavior.AllowsRepeatedCalls {
		return nil, asError(fault(conflict, "configure: the endpoint has settings already"))
	}
	s, problems := parseSettings(r.GetSettings())
	if c, ok := faulty.Find(s.defect); ok && s.defect != "" {
		behavior = c
	}
	if behavior.AcceptsUnknownFields && s.dir != "" {
		problems = nil
	}
	if len(problems) > 0 {
		if behavior.Diagnostics != nil {
			problems = behavior.Diagnostics(problems)
		}
		for _, d := range problems {
			logf(levelWarn, "configure: %s %s; %s", d.GetPath(), d.GetMessage(), d.GetFix())
		}
		f := fault(invalid, "the settings of %s are wrong", r.GetEndpoint())
		f.Diagnostics = problems
		return &pb.ConfigureResponse{Fault: f}, nil
	}
	p.behavior.Store(behavior)
	p.settings, p.state = s, max(p.state, stateConfigured)
	if behavior.LogsSecrets {
		logf(levelInfo, "configured with %s", r.GetSettings())
	}
	if behavior.ConfigureIO {
		openFileAndSocket(s.dir)
	}
	return &pb.ConfigureResponse{}, nil
}

// openFileAndSocket does I/O that is forbidden before Connect. It leaves both open.
func openFileAndSocket(dir string) {
	_ = os.MkdirAll(dir, 0o700)
	if f, err := os.Create(filepath.Join(dir, "early")); err == nil {
		leakedFiles = append(leakedFiles, f)
	}
	if l, err := (&net.ListenConfig{}).Listen(context.Background(), "tcp", "127.0.0.1:0"); err == nil {
		leakedFiles = append(leakedFiles, l)
	}
}

// leakedFiles holds the leaked files and sockets, so that the garbage collector does not close them.
var leakedFiles []any

func (p *plugin) connect(ctx context.Context, _ *pb.ConnectRequest) (*pb.ConnectResponse, error) {
	p.mu.Lock()
	err := p.requireStateLocked("connect", stateConfigured)
	behavior := p.behavior.Load()
	if err == nil && (p.connecting || p.state == stateConnected && !behavior.AllowsRepeatedCalls) {
		err = asError(fault(conflict, "connect: the endpoint is connected already"))
	}
	if err != nil || p.state == stateConnected {
		p.mu.Unlock()
		return &pb.ConnectResponse{}, err
	}
	p.connecting = true
	s := p.settings
	p.mu.Unlock()

	var f *pb.Fault
	if behavior.InGroup {
		f = p.joinGroup(ctx)
	} else {
		f = p.store.open(ctx, s.dir, &behavior.Persistence)
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.connecting = false
	if f != nil {
		return nil, asError(f)
	}
	if p.state == stateClosed || ctx.Err() != nil {
		p.store.close()
		return nil, asError(fault(canceled, "connect: the call was cut short"))
	}
	p.state = stateConnected
	if behavior.LeavesChild {
		startOrphanChild()
	}
	if s.disconnectFile != "" {
		p.watchDisconnectFile(s.disconnectFile)
	}
	p.link.set(&pb.LinkState{Up: true})
	logf(levelInfo, "connected to %s", s.dir)
	return &pb.ConnectResponse{}, nil
}

func (p *plugin) request(context.Context, *pb.RequestRequest) (*pb.RequestResponse, error) {
	if p.behavior.Load().AnswersUnsupported {
		return &pb.RequestResponse{Reply: &pb.Message{Name: "reply"}}, nil
	}
	if err := p.requireState("request", stateConnected); err != nil {
		return nil, err
	}
	return nil, asError(fault(unsupported, "request: a queue has no replies"))
}

const defaultCloseTimeout = 5 * time.Second

func (p *plugin) close(_ context.Context, r *pb.CloseRequest) (*pb.CloseResponse, error) {
	timeout := time.Duration(r.GetLimit())
	if timeout <= 0 {
		timeout = defaultCloseTimeout
	}
	// Finish early, so that the response arrives before the timeout.
	deadline := time.Now().Add(timeout - min(timeout/4, 200*time.Millisecond))

	p.mu.Lock()
	if p.state == stateClosed {
		p.mu.Unlock()
		return nil, asError(fault(closed, "close: the endpoint is closed"))
	}
	p.state = stateClosed
	subs := make([]*subscription, 0, len(p.subs))
	for _, s := range p.subs {
		subs = append(subs, s)
	}
	pub := p.activePublisher
	p.mu.Unlock()

	for _, s := range subs {
		s.stop()
	}
	for _, s := range subs {
		s.drain(deadline)
	}
	if pub != nil {
		pub.close(deadline)
	}
	p.store.close()
	if p.behavior.Load().ExitsOnClose {
		time.AfterFunc(100*time.Millisecond, func() { os.Exit(0) })
	}
	return &pb.CloseResponse{}, nil
}

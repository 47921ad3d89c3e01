// SPDX-License-Identifier: Apache-2.0

package process

import (
	"context"
	"io"
	"sync"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// fakeLink implements only Supervise.
type fakeLink struct {
	link.Link
	g *fakeGeneration
}

func (l fakeLink) Supervise(ctx context.Context) (link.SuperviseStream, error) {
	if l.g.superviseErr != nil {
		return nil, l.g.superviseErr
	}
	return &fakeSupervise{ctx: ctx, g: l.g}, nil
}

type fakeSupervise struct {
	ctx context.Context //nolint:containedctx // the context of the stream
	g   *fakeGeneration
}

func (s *fakeSupervise) Send(r *transportpb.SuperviseRequest) error {
	beat, ok := r.GetPart().(*transportpb.SuperviseRequest_Beat)
	if !ok {
		s.g.levels <- r.GetLogLevel()
		return nil
	}
	if s.g.deaf {
		return nil
	}
	s.g.report(&transportpb.SuperviseResponse{Part: &transportpb.SuperviseResponse_Beat{Beat: beat.Beat}})
	return nil
}

func (s *fakeSupervise) CloseSend() error { return nil }

func (s *fakeSupervise) Recv() (*transportpb.SuperviseResponse, error) {
	select {
	case r := <-s.g.reports:
		return r, nil
	case <-s.g.broken:
		return nil, &link.LostError{Cause: io.ErrUnexpectedEOF}
	case <-s.ctx.Done():
		return nil, s.ctx.Err()
	}
}

// fakeGeneration is a generation without a process.
type fakeGeneration struct {
	n            uint64
	policy       Options
	deaf         bool // if set, the fake does not answer heartbeats
	never        bool
	superviseErr error
	reports      chan *transportpb.SuperviseResponse
	levels       chan string
	broken       chan struct{} // closed to break the connection

	mu    sync.Mutex
	once  sync.Once
	done  chan struct{}
	exit  Exit
	ended int
}

func newFake(n uint64) *fakeGeneration {
	return &fakeGeneration{
		n: n, policy: Options{}.withDefaults(),
		reports: make(chan *transportpb.SuperviseResponse, 16), levels: make(chan string, 1),
		broken: make(chan struct{}), done: make(chan struct{}),
	}
}

func (f *fakeGeneration) report(r *transportpb.SuperviseResponse) { f.reports <- r }

// die ends the generation with the given exit.
func (f *fakeGeneration) die(e Exit) {
	f.once.Do(func() {
		f.mu.Lock()
		f.exit = e
		f.mu.Unlock()
		close(f.done)
	})
}

func (f *fakeGeneration) Link() link.Link { return fakeLink{g: f} }

func (f *fakeGeneration) Description() *transportpb.DescribeResponse {
	d := &transportpb.DescribeResponse{}
	if f.never {
		d.Restart = transportpb.RestartMode_RESTART_MODE_NEVER
	}
	return d
}

func (f *fakeGeneration) Generation() uint64    { return f.n }
func (f *fakeGeneration) PID() int              { return 1000 + int(f.n) }
func (f *fakeGeneration) Done() <-chan struct{} { return f.done }
func (f *fakeGeneration) Stderr() []string      { return []string{"last words"} }
func (f *fakeGeneration) Kill()                 { f.die(Exit{Code: -1, Signal: syscall.SIGKILL}) }
func (f *fakeGeneration) KillHung()             { f.die(Exit{Code: -1, Signal: syscall.SIGKILL, Hung: true}) }

func (f *fakeGeneration) Exit() Exit {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.exit
}

func (f *fakeGeneration) End(context.Context) error {
	f.mu.Lock()
	f.ended++
	f.mu.Unlock()
	f.die(Exit{})
	return nil
}

func (f *fakeGeneration) Heartbeats() (every time.Duration, missed int, level string) {
	return f.policy.Heartbeat, f.policy.MaxMissed, "debug"
}

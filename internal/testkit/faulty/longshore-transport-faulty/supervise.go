// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"sync"

	"google.golang.org/grpc"

	pb "github.com/longshore-go/longshore/internal/wire/transportpb"
)

// link records the connection's state changes for the Supervise stream.
type link struct {
	mu      sync.Mutex
	changed *sync.Cond
	states  []*pb.LinkState // oldest first
}

func newLink() *link {
	l := &link{}
	l.changed = sync.NewCond(&l.mu)
	return l
}

func (l *link) set(s *pb.LinkState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.states = append(l.states, s)
	l.changed.Broadcast()
}

// supervision is the state of one Supervise stream. It is guarded by link.mu.
type supervision struct {
	beat        uint64 // latest heartbeat from the host
	beatPending bool
	statesSent  int // index of the next link state to send
	finished    bool
	err         error
}

func (p *plugin) supervise(stream grpc.ServerStream) error {
	p.mu.Lock()
	duplicate := p.supervised && !p.behavior.Load().AllowsRepeatedCalls
	p.supervised = true
	p.mu.Unlock()
	if duplicate {
		return asError(fault(conflict, "supervise: there is a stream already"))
	}
	defer func() {
		p.mu.Lock()
		p.supervised = false
		p.mu.Unlock()
	}()
	l := p.link
	v := &supervision{}
	l.mu.Lock()
	v.statesSent = max(0, len(l.states)-1)
	l.mu.Unlock()
	go p.readSupervise(stream, v)
	if p.behavior.Load().InGroup { // send stats, to test that the suite tolerates them
		if err := stream.SendMsg(&pb.SuperviseResponse{Part: &pb.SuperviseResponse_Stats{Stats: &pb.SubscriptionStats{}}}); err != nil {
			return err
		}
	}
	for {
		out, err := p.nextSuperviseResponse(v)
		if err != nil || out == nil {
			return err
		}
		if err := stream.SendMsg(out); err != nil {
			return err
		}
	}
}

func (p *plugin) readSupervise(stream grpc.ServerStream, v *supervision) {
	for {
		r := &pb.SuperviseRequest{}
		err := stream.RecvMsg(r)
		p.link.mu.Lock()
		switch part := r.GetPart().(type) {
		case *pb.SuperviseRequest_Beat:
			v.beat, v.beatPending = part.Beat, true
		case *pb.SuperviseRequest_LogLevel:
			setLevel(part.LogLevel)
		}
		if err != nil {
			v.finished, v.err = true, ignoreEOF(err)
		}
		p.link.changed.Broadcast()
		p.link.mu.Unlock()
		if err != nil {
			return
		}
	}
}

// nextSuperviseResponse waits for a heartbeat to answer or a link state to report. It
// returns nil when the stream has ended.
func (p *plugin) nextSuperviseResponse(v *supervision) (*pb.SuperviseResponse, error) {
	l := p.link
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		behavior := p.behavior.Load()
		if blocked := behavior.MissesBeats && p.idleSubs.Load() > 0; v.beatPending && !blocked {
			v.beatPending = false
			beat := v.beat
			if behavior.Beat != nil {
				beat = behavior.Beat(beat)
			}
			return &pb.SuperviseResponse{Part: &pb.SuperviseResponse_Beat{Beat: beat}}, nil
		}
		if v.statesSent < len(l.states) && !behavior.NoLinkState {
			v.statesSent++
			return &pb.SuperviseResponse{Part: &pb.SuperviseResponse_Link{Link: l.states[v.statesSent-1]}}, nil
		}
		if v.finished {
			return nil, v.err
		}
		l.changed.Wait()
	}
}

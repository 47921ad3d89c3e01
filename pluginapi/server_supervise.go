// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"errors"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// maxQueuedEvents limits two queues that wait to be sent to the host: changes of
// [LinkState], and [Held]'s reports of failed requeues. The oldest entries are dropped
// first, because the newest matter most.
const maxQueuedEvents = 64

// maxResumeBytes limits the size of the state that the next plugin process resumes from
// (see [Resumer]). The host keeps it in memory, and it is resent on every change.
const maxResumeBytes = 1 << 20

// lossInterval is the minimum time between reports of the number of lost messages,
// since an overloaded transport may discard every message.
const lossInterval = 100 * time.Millisecond

// supervision is the state of the Supervise stream, on which the plugin reports its
// health to the host. It covers heartbeats, link states, resume state, subscription
// health and the number of lost messages. The stream never calls the transport, so
// heartbeats are answered even if the transport hangs.
type supervision struct {
	log   *slog.Logger
	wake  chan struct{}
	lost  LossCounter
	beats heartbeats

	mu               sync.Mutex
	streamOpen       bool
	heartbeatPending bool   // a heartbeat is waiting for its reply
	heartbeat        uint64 // number of the latest heartbeat; replying to it also answers earlier ones
	queuedLinkStates []*transportpb.LinkState
	lastLinkState    *transportpb.LinkState // the latest link state, resent when a new stream opens
	resume           []byte                 // the latest resume state
	resumeSent       bool                   // the host has the latest resume state

	stats map[uint32]*transportpb.SubscriptionStats // stats not yet sent, by registration id
}

func (s *supervision) init(log *slog.Logger) {
	s.wake, s.log = make(chan struct{}, 1), log
	s.lost.changed = make(chan struct{}, 1)
	s.stats = make(map[uint32]*transportpb.SubscriptionStats)
}

func (s *supervision) signal() {
	monitor.Signal(s.wake)
}

func (s *supervision) reportLinkState(st LinkState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastLinkState = &transportpb.LinkState{Up: st.Up, Reason: reasonText(st.Reason)}
	s.queuedLinkStates = append(s.queuedLinkStates, s.lastLinkState)
	if len(s.queuedLinkStates) > maxQueuedEvents {
		s.queuedLinkStates = s.queuedLinkStates[1:]
	}
	s.signal()
}

// reasonText truncates a transport's reason and makes it valid UTF-8, as the protocol requires.
func reasonText(reason string) string { return convert.ValidUTF8(truncate(reason, maxFieldText)) }

func (s *supervision) reportResumeState(resume []byte) {
	if len(resume) > maxResumeBytes {
		s.log.Error("transport's resume state is too large; keeping the previous state", "bytes", len(resume), "limit", maxResumeBytes)
		return
	}
	s.mu.Lock()
	s.resume = append([]byte(nil), resume...)
	s.resumeSent = false
	s.mu.Unlock()
	s.signal()
}

// takeResumeState returns the current resume state and marks it as sent.
func (s *supervision) takeResumeState() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.resumeSent = true
	return s.resume
}

func (s *supervision) next() *transportpb.SuperviseResponse {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.heartbeatPending:
		s.heartbeatPending = false
		return &transportpb.SuperviseResponse{Part: &transportpb.SuperviseResponse_Beat{Beat: s.heartbeat}}
	case len(s.queuedLinkStates) > 0:
		m := s.queuedLinkStates[0]
		s.queuedLinkStates = s.queuedLinkStates[1:]
		return &transportpb.SuperviseResponse{Part: &transportpb.SuperviseResponse_Link{Link: m}}
	case s.resume != nil && !s.resumeSent:
		s.resumeSent = true
		return &transportpb.SuperviseResponse{Part: &transportpb.SuperviseResponse_Resume{Resume: s.resume}}
	}
	for id, m := range s.stats {
		delete(s.stats, id)
		return &transportpb.SuperviseResponse{Part: &transportpb.SuperviseResponse_Stats{Stats: m}}
	}
	return nil
}

// Supervise answers heartbeats, applies log levels, and reports link states and resume
// state until the host half-closes the stream.
func (s *server) Supervise(stream link.ServerSuperviseStream) error {
	sup := &s.supervision
	sup.mu.Lock()
	if sup.streamOpen {
		sup.mu.Unlock()
		return outOfOrderFault("supervise", "the stream is already open")
	}
	sup.streamOpen = true
	if len(sup.queuedLinkStates) == 0 && sup.lastLinkState != nil {
		sup.queuedLinkStates = append(sup.queuedLinkStates, sup.lastLinkState)
	}
	sup.mu.Unlock()
	sup.signal()

	stop := make(chan struct{})
	done := make(chan error, 1)
	go func() { done <- sup.write(stream, stop) }()
	err := s.readSupervise(stream)
	close(stop)
	werr := <-done
	sup.mu.Lock()
	sup.streamOpen = false
	sup.mu.Unlock()
	if errors.Is(err, io.EOF) {
		return werr
	}
	return err
}

// readSupervise handles the host's messages until it half-closes the stream (io.EOF) or
// the stream fails.
func (s *server) readSupervise(stream link.ServerSuperviseStream) error {
	sup := &s.supervision
	for {
		r, err := stream.Recv()
		if err != nil {
			return err
		}
		switch p := r.GetPart().(type) {
		case *transportpb.SuperviseRequest_Beat:
			sup.beats.record()
			sup.mu.Lock()
			sup.heartbeatPending, sup.heartbeat = true, p.Beat
			sup.mu.Unlock()
			sup.signal()
		case *transportpb.SuperviseRequest_LogLevel:
			s.setLevel(p.LogLevel)
		}
	}
}

// write sends queued messages and loss counts until stop is closed.
func (s *supervision) write(stream link.ServerSuperviseStream, stop <-chan struct{}) error {
	lost := s.lost.changed
	var pause <-chan time.Time
	for {
		for m := s.next(); m != nil; m = s.next() {
			if err := stream.Send(m); err != nil {
				return err
			}
		}
		select {
		case <-s.wake:
		case <-lost:
			if err := stream.Send(&transportpb.SuperviseResponse{Part: &transportpb.SuperviseResponse_Lost{Lost: s.lost.Total()}}); err != nil {
				return err
			}
			lost, pause = nil, time.NewTimer(lossInterval).C
		case <-pause:
			lost = s.lost.changed
		case <-stop:
			return nil
		case <-stream.Context().Done():
			return nil
		}
	}
}

func (s *server) setLevel(name string) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(name)); err != nil {
		s.log.Warn("unknown log level", "level", name)
		return
	}
	if s.options.Level != nil {
		s.options.Level.Set(level)
	}
}

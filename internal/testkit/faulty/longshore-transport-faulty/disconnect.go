// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"os"
	"time"

	pb "github.com/longshore-go/longshore/internal/wire/transportpb"
)

const disconnectPollInterval = 10 * time.Millisecond

// watchDisconnectFile simulates a broker disconnect whenever the file's size changes.
func (p *plugin) watchDisconnectFile(path string) {
	last := fileSize(path) // read before the goroutine starts, so that no change is missed
	go func() {
		ticker := time.NewTicker(disconnectPollInterval)
		defer ticker.Stop()
		for range ticker.C {
			if now := fileSize(path); now != last {
				last = now
				p.disconnect()
			}
		}
	}()
}

func fileSize(path string) int64 {
	if info, err := os.Stat(path); err == nil {
		return info.Size()
	}
	return 0
}

// disconnect simulates losing and restoring the connection. All unsettled messages are
// redelivered, except in group mode.
func (p *plugin) disconnect() {
	p.link.set(&pb.LinkState{Reason: "the connection was cut"})
	if b := p.behavior.Load(); !b.InGroup || b.VoidsOnDisconnect {
		for _, s := range p.subscriptions() {
			s.q.mu.Lock()
			s.voidAll()
			s.q.mu.Unlock()
		}
	}
	p.link.set(&pb.LinkState{Up: true})
}

// voidAll voids and requeues all deliveries. The caller holds the queue's lock.
func (s *subscription) voidAll() {
	if s.finished {
		return
	}
	void := &pb.Void{All: true, Returns: true}
	if s.behavior.Void != nil {
		void = s.behavior.Void(void)
	}
	s.requeueUnsettled(s.behavior.LosesVoid)
	if void != nil && s.behavior.VoidDelay == 0 {
		s.queueVoid(void)
	}
	if s.behavior.VoidDelay > 0 {
		time.AfterFunc(s.behavior.VoidDelay, func() {
			s.q.mu.Lock()
			defer s.q.mu.Unlock()
			s.queueVoid(void)
		})
	}
}

// queueVoid queues v for sending. The host receives v after the deliveries that v cancels,
// because the send loop has already taken those. The caller holds the queue's lock.
func (s *subscription) queueVoid(v *pb.Void) {
	s.outbox = append(s.outbox, &pb.SubscribeResponse{Part: &pb.SubscribeResponse_Void{Void: v}})
	s.q.changed.Broadcast()
}

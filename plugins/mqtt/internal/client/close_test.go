// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

// Close flushes buffered packets, sends DISCONNECT and waits for the server to close the connection.
// Packets that arrive in the meantime still reach the handler.
func TestCloseFlushesAndWaitsForServer(t *testing.T) {
	srv := serve(t)
	s, l, p := startConnected(t, srv, Config{}, func(c *Client) { c.times.linger = waittest.Timeout })
	const n = 20_000
	for range n {
		l.Ack(puback)
	}
	done := make(chan struct{})
	go func() {
		s.mustClose(t)
		close(done)
	}()
	waittest.Until(t, "the link is closing", l.out.closing.Load)
	if l.Ack(puback) {
		t.Error("a closing link accepted an ack")
	}
	for range n {
		p.expect(packets.PUBACK)
	}
	p.expect(packets.DISCONNECT)
	p.writeRaw(publish)
	if _, ok := p.next(); ok {
		t.Error("got a packet after the DISCONNECT")
	}
	select {
	case <-done:
		t.Error("Close returned before the server closed the connection")
	default:
	}
	p.nc.Close()
	waittest.Receive(t, done)
	if err := <-s.downs; !errors.Is(err, ErrClosed) {
		t.Errorf("the link ended with %v", err)
	}
	if len(s.packets) != 1 {
		t.Error("the last packet was not passed on")
	}
	if len(s.fatals) != 0 {
		t.Error("Fatal is called")
	}
	s.mustClose(t)
	if err := s.Start(t.Context()); !errors.Is(err, ErrClosed) {
		t.Errorf("started again: %v", err)
	}
}

// Concurrent calls of Close return in every state of the client, and leave nothing running.
func TestCloseInEveryState(t *testing.T) {
	silent := func(srv *server, s *subject) { srv.accept() }
	for name, reach := range map[string]func(srv *server, s *subject){
		"before it is started": nil,
		"dialing":              func(srv *server, s *subject) {},
		"no answer to CONNECT": silent,
		"half a CONNACK":       func(srv *server, s *subject) { srv.accept().writeRaw(connack[:2]) },
		"in a pause": func(srv *server, s *subject) {
			p := srv.accept()
			p.expect(packets.CONNECT)
			p.writeRaw(refusal(packet.CodeBusy))
			p.next()
		},
		"up":                  func(srv *server, s *subject) { srv.welcome(); <-s.ups },
		"while it comes up":   func(srv *server, s *subject) { srv.welcome() },
		"up, within a packet": func(srv *server, s *subject) { srv.welcome().writeRaw(publish[:4]); <-s.ups },
		"link lost":           func(srv *server, s *subject) { srv.welcome().nc.Close(); <-s.downs },
		"refused permanently": func(srv *server, s *subject) {
			p := srv.accept()
			p.expect(packets.CONNECT)
			p.writeRaw(refusal(packet.CodeBanned))
			<-s.done
		},
		"taken over": func(srv *server, s *subject) {
			srv.welcome().writeRaw(disconnectPacket(packet.CodeTakenOver))
			<-s.fatals
		},
		"ending": func(srv *server, s *subject) {
			srv.welcome()
			l := <-s.ups
			l.Abort(errors.New("enough"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			srv := serve(t)
			s := newSubject(t, Config{Addresses: []Address{srv.address()}}, func(c *Client) {
				c.times.linger = 20 * time.Millisecond
				if name == "in a pause" {
					c.times.backoffFirst, c.times.backoffLast = time.Hour, time.Hour
				}
			})
			var started <-chan error
			if reach != nil {
				started = s.start(t)
				reach(srv, s)
			}
			var all sync.WaitGroup
			for range 3 {
				all.Go(func() { s.mustClose(t) })
			}
			all.Wait()
			if started == nil {
				if err := s.Start(t.Context()); !errors.Is(err, ErrClosed) {
					t.Errorf("Start after Close: got %v, want ErrClosed", err)
				}
				return
			}
			waittest.Receive(t, started)
			waittest.Receive(t, s.done)
			if u, d := len(s.ups), len(s.downs); u > 1 || d > 1 {
				t.Errorf("got %d more Up and %d more Down calls, want at most 1 each", u, d)
			}
		})
	}
}

func TestCloseTimeoutCutsConnectionAndReportsUnsentBytes(t *testing.T) {
	srv := serve(t)
	s, l, _ := startConnected(t, srv, Config{})
	l.Publish(outgoing(make([]byte, 16<<20)))
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Millisecond)
	defer cancel()
	expectFault(t, s.Close(ctx), core.FaultTimeout, "subject", "unsent bytes")
	waittest.Receive(t, s.downs)
}

func TestCloseWaitsForSilentServerUntilLingerTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, peers := piped(t, paho.Connect{})
		s.start(t)
		p := <-peers
		p.admit(connack)
		<-s.ups
		sent, began := p.record(false), time.Now()
		s.mustClose(t)
		if got, took := <-sent, time.Since(began); got != "0s DISCONNECT" || took != 2*time.Second {
			t.Errorf("sent %q and returned after %v, want DISCONNECT at once and 2s", got, took)
		}
	})
}

// If CONNACK has not arrived yet, Close sends DISCONNECT and waits briefly for the server to hang up.
func TestCloseBeforeConnack(t *testing.T) {
	check := func(t *testing.T, s *subject, accept func() *peer, code byte, ends bool) {
		started := s.start(t)
		p := accept()
		p.expect(packets.CONNECT)
		done := make(chan error, 1)
		go func() { done <- s.close(context.WithoutCancel(t.Context()), code) }()
		p.expectDisconnect(code)
		if ends {
			p.nc.Close()
		}
		if err := waittest.Receive(t, done); err != nil {
			t.Error(err)
		}
		if err := waittest.Receive(t, started); !errors.Is(err, ErrClosed) {
			t.Errorf("Start returned %v", err)
		}
		if len(s.ups)+len(s.downs) > 0 {
			t.Error("the handler got an Up or Down call")
		}
	}
	t.Run("server stays silent", func(t *testing.T) {
		// Use a fake clock. With a real one, the timeout could cut the link before DISCONNECT is written.
		synctest.Test(t, func(t *testing.T) {
			s, peers := piped(t, paho.Connect{})
			check(t, s, func() *peer { return <-peers }, packet.CodeSuccess, false)
		})
	})
	t.Run("server closes", func(t *testing.T) {
		srv := serve(t)
		s := newSubject(t, Config{Addresses: []Address{srv.address()}}, func(c *Client) { c.times.abort = waittest.Timeout })
		check(t, s, srv.accept, packet.CodeWithWill, true)
	})
}

// If CONNACK races with Close, the client sends only DISCONNECT, and a Down call follows each Up call.
func TestCloseRacesWithConnack(t *testing.T) {
	for range 50 {
		srv := serve(t)
		s := newSubject(t, Config{Addresses: []Address{srv.address()}})
		started := s.start(t)
		p := srv.accept()
		p.expect(packets.CONNECT)
		go p.nc.Write([]byte(connack))
		go s.mustClose(t)
		for {
			q, ok := p.next()
			if !ok {
				break
			}
			if q.Type() != packets.DISCONNECT {
				t.Errorf("got %s, want DISCONNECT", packet.Name(q.Type()))
			}
		}
		p.nc.Close()
		waittest.Receive(t, started)
		waittest.Receive(t, s.done)
		if len(s.ups) != len(s.downs) {
			t.Errorf("got %d Up and %d Down calls", len(s.ups), len(s.downs))
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-zeromq/zmq4"
	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/testkit/interop/zmqtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

func TestRedialDelayLimitDependsOnTheNetwork(t *testing.T) {
	t.Parallel()
	for network, limit := range map[string]time.Duration{TCP: 5 * time.Second, IPC: 800 * time.Millisecond} {
		want := backoff.Sequence{First: 100 * time.Millisecond, Limit: limit, Jitter: 0.5, Stable: time.Second}
		if got := newBackoff(Address{Network: network}); got != want {
			t.Errorf("%s: got %+v, want %+v", network, got, want)
		}
	}
}

// withDial returns a Config change that connects to addresses through dial.
func withDial(t *testing.T, dial func(context.Context, Address) (net.Conn, error), addresses ...string) func(*Config) {
	return func(c *Config) {
		withConnect(t, addresses...)(c)
		c.Dial = dial
	}
}

// Each pause between dials lies within the range of the current backoff delay, and jitter varies it.
func TestRedialPausesBackOffWithJitter(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var at []time.Time
		s := serve(t, zmq4.Push, withDial(t, func(context.Context, Address) (net.Conn, error) {
			mu.Lock()
			at = append(at, time.Now())
			mu.Unlock()
			return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
		}, "tcp://h:1"))
		time.Sleep(10 * time.Minute)
		if err := s.Close(t.Context()); err != nil {
			t.Error(err)
		}
		mu.Lock()
		dials := len(at)
		mu.Unlock()
		time.Sleep(time.Minute)
		if len(at) != dials || s.Counters().DialErrors != int64(dials) {
			t.Errorf("%d dials, %d after Close, %d counted", dials, len(at), s.Counters().DialErrors)
		}
		step, low, high := backoffFirst, 0, 0
		for i := 1; i < len(at); i++ {
			pause := at[i].Sub(at[i-1])
			if pause < step/2 || pause > step {
				t.Errorf("pause %d is %v, want %v to %v", i, pause, step/2, step)
			}
			if pause < step*3/4 {
				low++
			} else {
				high++
			}
			step = min(2*step, backoffMaxTCP)
		}
		if low < 20 || high < 20 {
			t.Errorf("%d pauses in the lower half of their range, %d in the upper", low, high)
		}
		if got := s.links(); len(got) != 1 || !strings.HasPrefix(got[0], "false tcp://h:1: connection refused") {
			t.Errorf("links: %q", got)
		}
		if got := s.log.Lines("level="); len(got) != 0 {
			t.Errorf("logged %q, want nothing because the host logs link changes", got)
		}
	})
}

// Close interrupts a dial that hangs.
func TestCloseWhileDialing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := serve(t, zmq4.Push, withDial(t, func(ctx context.Context, _ Address) (net.Conn, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}, "tcp://h:1", "tcp://h:2"))
		time.Sleep(time.Second)
		began := time.Now()
		if err := s.Close(t.Context()); err != nil || time.Since(began) > 0 {
			t.Errorf("Close: %v after %v", err, time.Since(began))
		}
		if got := s.log.Lines("level="); len(got) != 0 {
			t.Errorf("lines: %q", got)
		}
	})
}

func TestSilentListenerIsRedialedAfterHandshakeTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dialed := make(chan net.Conn, 10)
		s := serve(t, zmq4.Push, withDial(t, func(context.Context, Address) (net.Conn, error) {
			near, far := net.Pipe()
			dialed <- far
			return near, nil
		}, "tcp://h:1"))
		for range 3 {
			nc, began := <-dialed, time.Now()
			if !waitClosed(nc) || time.Since(began) != 10*time.Second {
				t.Errorf("closed after %v, want 10s", time.Since(began))
			}
		}
		if got := s.links(); len(got) != 1 || !strings.Contains(got[0], "deadline") {
			t.Errorf("links: %q", got)
		}
	})
}

func TestFailedLookupOrHandshakeOnReconnectIsReportedAndRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var attempts []func() (net.Conn, error)
		peer := func(stays time.Duration) func() (net.Conn, error) {
			return func() (net.Conn, error) {
				near, far := zmqtest.Pipe(t)
				go func() {
					_, _ = zmtp.Open(t.Context(), far, zmtp.Options{Type: zmq4.Pull, MaxMessage: 1})
					if stays > 0 {
						time.AfterFunc(stays, func() { far.Close() })
					}
				}()
				return near, nil
			}
		}
		noHost := func() (net.Conn, error) {
			return nil, &net.OpError{Op: "dial", Err: &net.DNSError{Name: "h", Err: fmt.Sprint("no answer on port ", len(attempts))}}
		}
		http := func() (net.Conn, error) {
			near, far := zmqtest.Pipe(t)
			go io.Copy(io.Discard, far)
			_, err := io.WriteString(far, "HTTP/1.1 503")
			return near, err
		}
		attempts = append(attempts, peer(time.Second), noHost, noHost, http, http, peer(0))
		s := serve(t, zmq4.Push, withDial(t, func(context.Context, Address) (net.Conn, error) {
			next := attempts[0]
			attempts = attempts[1:]
			return next()
		}, "tcp://h:1"))
		time.Sleep(time.Minute)
		wants := []string{"true", ErrDisconnected.Error(), "lookup h", "speaks HTTP", "true"}
		if got := s.links(); !slices.EqualFunc(got, wants, strings.Contains) {
			t.Errorf("got link states %q, want %q", got, wants)
		}
		if got := s.log.Lines("level=WARN", "cannot connect"); len(got) != 2 {
			t.Errorf("got warnings %q, want one for the lookup and one for the handshake", got)
		}
	})
}

func TestReconnectsAfterPeerRestarts(t *testing.T) {
	for _, bind := range bindAddresses(t) {
		t.Run(bind[:len(TCP)], func(t *testing.T) {
			other := serve(t, zmq4.Pull, withBind(t, bind))
			address := other.Addresses()[0]
			s := serve(t, zmq4.Push, withConnect(t, address))
			var want []string
			for round := range 2 {
				s.peers(t, 1)
				want = append(want, "true")
				waittest.Until(t, "the link state is reported", func() bool { return len(s.links()) == len(want) })
				if !push(s.Peers()[0], "m", ticket(t)) {
					t.Fatal("no room")
				}
				waittest.Until(t, "a message", func() bool { return other.received() == 1 })
				other.end(t)
				s.peers(t, 0)
				want = append(want, "false "+address+": "+ErrDisconnected.Error())
				if round == 0 {
					other = serve(t, zmq4.Pull, withBind(t, address))
				}
			}
			waittest.Until(t, "the link state is reported", func() bool { return len(s.links()) == len(want) })
			if d := cmp.Diff(trim(s.links()), want); d != "" {
				t.Errorf("links (-got +want):\n%s", d)
			}
			if got := s.log.Lines("level="); len(got) != 0 {
				t.Errorf("logged %q, want nothing because the host logs link changes", got)
			}
		})
	}
}

func trim(all []string) []string {
	for i := range all {
		all[i] = strings.TrimSpace(all[i])
	}
	return all
}

// With several addresses, each disconnect is logged. The link stays up while any address is connected.
func TestSeveralAddresses(t *testing.T) {
	first, second := slices.Min(bindAddresses(t)), slices.Min(bindAddresses(t)) // ipc where there is any, which reconnects sooner
	one := serve(t, zmq4.Pull, withBind(t, first))
	two := serve(t, zmq4.Pull, withBind(t, second))
	s := serve(t, zmq4.Push, withConnect(t, first, second))
	s.peers(t, 2)
	waittest.Until(t, "both links are up", func() bool {
		l := s.Peering.links
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.connectedCount == 2 && !l.reporting && l.reported.up
	})
	dialed := map[int]string{}
	for _, p := range s.Peers() {
		dialed[p.DialIndex] = p.Remote
	}
	if d := cmp.Diff(dialed, map[int]string{0: first, 1: second}); d != "" {
		t.Errorf("peers (-got +want):\n%s", d)
	}
	if got := s.Addresses(); !slices.Equal(got, []string{first, second}) {
		t.Errorf("addresses: %q", got)
	}
	one.end(t)
	waittest.Until(t, "a line", func() bool { return len(s.log.Lines("level=WARN", "lost", "peer="+first)) == 1 })
	if got := s.links(); len(got) != 1 {
		t.Errorf("with one of two lost, links: %q", got)
	}
	one = serve(t, zmq4.Pull, withBind(t, first))
	waittest.Until(t, "a line", func() bool { return len(s.log.Lines("level=INFO", "reconnected", "peer="+first)) == 1 })
	one.end(t)
	two.end(t)
	waittest.Until(t, "the link is down", func() bool { return len(s.links()) == 2 && len(s.log.Lines("level=")) >= 4 })
	if got := s.log.Lines("level="); len(got) != 4 {
		t.Errorf("%d lines, want 4:\n%s", len(got), strings.Join(got, "\n"))
	}
}

// A peer that rejects the handshake is reported once, not on every dial.
func TestPeersThatRefuse(t *testing.T) {
	other := serve(t, zmq4.Pub, withBind(t, "tcp://127.0.0.1:0"))
	s := serve(t, zmq4.Push, withConnect(t, other.Addresses()[0]))
	waittest.Until(t, "three dials", func() bool { return s.Counters().DialErrors >= 3 })
	if got := s.links(); len(got) != 1 || !strings.Contains(got[0], "PUB") || !strings.Contains(got[0], "PUSH") {
		t.Errorf("links: %q", got)
	}
	if got := s.log.Lines("level=WARN"); len(got) > 1 {
		t.Errorf("lines: %q", got)
	}
}

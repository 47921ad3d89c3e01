// SPDX-License-Identifier: Apache-2.0

package zmtp_test

import (
	"errors"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// budgetReader is a Reader that uses a shared Budget, together with its peer.
type budgetReader struct {
	peer  net.Conn
	got   chan int   // receives the size of each message that was read
	err   chan error // the error that ended the reader
	ended chan error // the error that the budget passed to Disconnect
	stop  chan struct{}
	waits atomic.Int32 // counts the calls of OnWait
}

func newBudgetReader(t *testing.T, b *zmtp.Budget) *budgetReader {
	t.Helper()
	nc, peer := net.Pipe()
	s := &budgetReader{peer: peer, got: make(chan int, 10), err: make(chan error, 1), ended: make(chan error, 1), stop: make(chan struct{})}
	done := make(chan struct{})
	r := zmtp.NewReader(nc, 8*mib)
	r.SetBudget(zmtp.BudgetOptions{Budget: b, Done: done, Stop: s.stop, OnWait: func(time.Duration) { s.waits.Add(1) }, Disconnect: func(err error) {
		s.ended <- err
		close(done)
		nc.Close()
	}})
	go func() {
		defer r.Close()
		var f zmtp.Frames
		for {
			if err := next(r, &f); err != nil {
				s.err <- err
				return
			}
			s.got <- f.Bytes
			r.Release()
		}
	}()
	t.Cleanup(func() { peer.Close() })
	return s
}

// send writes b to the reader in the background.
func (s *budgetReader) send(b []byte) {
	go func() { _, _ = s.peer.Write(b) }() // fails if the reader has been disconnected
}

// large returns a frame header that announces size bytes, followed by a body of the length given by sent.
func large(size, sent int) []byte {
	return append(zmtp.AppendHead(nil, size, false), make([]byte, sent)...)
}

// A large message waits until the budget has room. Small messages are not delayed.
func TestBudgetWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := zmtp.NewBudget(4 * mib)
		first, second, small := newBudgetReader(t, b), newBudgetReader(t, b), newBudgetReader(t, b)
		first.send(large(4*mib, 3*mib))
		synctest.Wait()
		second.send(large(3*mib, 3*mib))
		small.send(frames(strings.Repeat("x", 100<<10)))
		synctest.Wait()
		if held := b.Used(); held < 3*mib || held > 4*mib+9 {
			t.Errorf("the budget has %d bytes in use", held)
		}
		if got := <-small.got; got != 100<<10 {
			t.Errorf("got %d bytes", got)
		}
		time.Sleep(time.Second)
		if len(second.got) > 0 || second.waits.Load() == 0 {
			t.Errorf("the second reader has %d messages and %d OnWait calls, want none and some", len(second.got), second.waits.Load())
		}
		first.send(make([]byte, mib))
		if one, two := <-first.got, <-second.got; one != 4*mib || two != 3*mib {
			t.Errorf("got %d and %d bytes", one, two)
		}
		for _, s := range []*budgetReader{first, second, small} {
			s.peer.Close()
			<-s.err
		}
		if held := b.Used(); held != 0 {
			t.Errorf("%d bytes are held at the end", held)
		}
	})
}

// A peer that stalls in the middle of a message is disconnected only when another reader needs the memory.
func TestBudgetDisconnectsAStalledPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := zmtp.NewBudget(4 * mib)
		silent := newBudgetReader(t, b)
		silent.send(large(8*mib, 3*mib))
		time.Sleep(time.Hour)
		if len(silent.ended) > 0 {
			t.Error("disconnected although no other reader was waiting")
		}
		other := newBudgetReader(t, b)
		other.send(large(3*mib, 3*mib))
		if got := <-other.got; got != 3*mib {
			t.Errorf("got %d bytes", got)
		}
		if err := <-silent.ended; !strings.Contains(err.Error(), "stalled") {
			t.Errorf("ended with %v", err)
		}
		other.peer.Close()
		<-silent.err
		<-other.err
	})
}

// A peer that sends one byte per second is also disconnected when another reader needs the memory.
func TestBudgetDisconnectsATricklingPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := zmtp.NewBudget(4 * mib)
		slow, other := newBudgetReader(t, b), newBudgetReader(t, b)
		slow.send(large(8*mib, 3*mib))
		synctest.Wait()
		other.send(large(3*mib, 3*mib))
		began := time.Now()
		for len(slow.ended) == 0 {
			slow.send([]byte{0})
			time.Sleep(time.Second)
		}
		if took := time.Since(began); took < 12*time.Second || took > 15*time.Second {
			t.Errorf("disconnected after %v, want 12s to 15s", took)
		}
		if got := <-other.got; got != 3*mib {
			t.Errorf("got %d bytes", got)
		}
		other.peer.Close()
		<-slow.err
		<-other.err
	})
}

func TestStopInterruptsAWaitForBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := zmtp.NewBudget(1)
		first, second := newBudgetReader(t, b), newBudgetReader(t, b)
		first.send(large(4*mib, 3*mib))
		synctest.Wait()
		second.send(large(4*mib, 3*mib))
		synctest.Wait()
		close(second.stop)
		if err := <-second.err; !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("got %v", err)
		}
		first.peer.Close()
		<-first.err
	})
}

// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"errors"
	"io"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

var errRefused = errors.New("too large")

// blockingStream is a publish stream whose Send blocks until the test supplies its result. Receipts can
// arrive meanwhile.
type blockingStream struct {
	ended    chan struct{}
	sent     chan error
	receipts chan frame.Receipt
}

func (s *blockingStream) Send(p *frame.Publishes) error {
	defer p.Release()
	select {
	case err := <-s.sent:
		return err
	case <-s.ended:
		return io.EOF
	}
}

func (s *blockingStream) CloseSend() error { return nil }

func (s *blockingStream) Recv(rs []frame.Receipt) ([]frame.Receipt, error) {
	select {
	case r := <-s.receipts:
		return append(rs, r), nil
	case <-s.ended:
		return rs, io.EOF
	}
}

// A receipt that arrives during Send is reported only after Send returns, because Send is still reading the
// message's buffer.
func TestEarlyReceiptWaitsForSendToReturn(t *testing.T) {
	confirmed, unknown := frame.ReceiptConfirmed, frame.ReceiptUnknown
	tests := map[string]struct {
		receipts []uint64
		end      func(s *blockingStream)
		want     map[uint64]frame.ReceiptStatus // the expected receipts by token, after the end function has run
		broken   int
	}{
		"sent": {[]uint64{1}, func(s *blockingStream) { s.sent <- nil },
			map[uint64]frame.ReceiptStatus{1: confirmed}, 0},
		"sent, both": {[]uint64{2, 1}, func(s *blockingStream) { s.sent <- nil },
			map[uint64]frame.ReceiptStatus{1: confirmed, 2: confirmed}, 0},
		"failed": {[]uint64{1}, func(s *blockingStream) { s.sent <- errRefused },
			map[uint64]frame.ReceiptStatus{1: confirmed, 2: unknown}, 1},
		"lost": {[]uint64{1}, func(s *blockingStream) { close(s.ended) },
			map[uint64]frame.ReceiptStatus{1: confirmed, 2: unknown}, 1},
		"twice": {[]uint64{1, 1}, func(*blockingStream) {},
			map[uint64]frame.ReceiptStatus{1: confirmed, 2: unknown}, 1},
		"not sent yet": {[]uint64{3}, func(*blockingStream) {},
			map[uint64]frame.ReceiptStatus{1: unknown, 2: unknown}, 1},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &blockingStream{ended: make(chan struct{}), sent: make(chan error), receipts: make(chan frame.Receipt)}
				cancel := sync.OnceFunc(func() {
					select {
					case <-s.ended:
					default:
						close(s.ended)
					}
				})
				broken := make(chan error, 8)
				b := publish.New(publish.Options{
					Endpoint: "out",
					Broken:   func(_ uint64, err error) { broken <- err },
				})
				defer b.Close()
				var c collector
				for i := range uint64(2) {
					b.Send(&publish.Item{Out: outgoing("x"), Kind: publish.KindCopy, Receiver: &c, Token: i + 1})
				}
				b.Attach(s, 1, cancel)
				synctest.Wait()
				for _, id := range tt.receipts {
					if got := c.statuses(); len(got) > 0 {
						t.Errorf("receipts %v while the message is being sent", got)
					}
					s.receipts <- frame.Receipt{ID: id, Status: confirmed}
					synctest.Wait()
				}
				tt.end(s)
				synctest.Wait()
				if diff := cmp.Diff(tt.want, c.statuses()); diff != "" {
					t.Error(diff)
				}
				if len(c.twice) > 0 {
					t.Errorf("two receipts for %v", c.twice)
				}
				if got := len(broken); got != tt.broken {
					t.Errorf("got %d failure reports, want %d", got, tt.broken)
				}
				if got, want := b.Missing(), 2-len(tt.want); got != want {
					t.Errorf("%d missing, want %d", got, want)
				}
			})
		})
	}
}

func TestEarlyReceiptFreesOneSlotOfTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &blockingStream{ended: make(chan struct{}), sent: make(chan error, 2), receipts: make(chan frame.Receipt)}
		b := publish.New(publish.Options{Endpoint: "out", Messages: 1})
		defer b.Close()
		var c collector
		for i := range uint64(2) {
			b.Send(&publish.Item{Out: outgoing("x"), Kind: publish.KindCopy, Receiver: &c, Token: i + 1})
		}
		b.Attach(s, 1, sync.OnceFunc(func() { close(s.ended) }))
		synctest.Wait()
		s.receipts <- frame.Receipt{ID: 1, Status: frame.ReceiptConfirmed}
		synctest.Wait()
		s.sent <- nil
		synctest.Wait()
		s.receipts <- frame.Receipt{ID: 2, Status: frame.ReceiptRefused}
		s.sent <- nil
		synctest.Wait()
		want := map[uint64]frame.ReceiptStatus{1: frame.ReceiptConfirmed, 2: frame.ReceiptRefused}
		if diff := cmp.Diff(want, c.statuses()); diff != "" {
			t.Error(diff)
		}
		next := make([]publish.Item, 2)
		for i := range next {
			next[i] = publish.Item{Out: outgoing("x"), Kind: publish.KindCopy, Receiver: &c, Token: uint64(i) + 3}
			s.sent <- nil
			b.Send(&next[i])
		}
		synctest.Wait()
		if b.Cancel(&next[0]) || !b.Cancel(&next[1]) {
			t.Error("the window does not have room for exactly one message")
		}
	})
}

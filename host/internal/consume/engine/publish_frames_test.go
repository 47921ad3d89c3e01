// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"io"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// A frame holds at most MaxItems messages and MaxBytes bytes. A larger message gets a frame of its own.
func TestPublishFrames(t *testing.T) {
	s := &frameCounter{ended: make(chan struct{}), sizes: make(chan int, 100)}
	b := publish.New(publish.Options{Endpoint: "out"})
	defer b.Close()
	var c collector
	for i := range uint64(600) {
		b.Send(&publish.Item{Out: outgoing("x"), Kind: publish.KindCopy, Receiver: &c, Token: i})
	}
	big := frame.Outgoing{Message: core.Message{Name: "q", Payload: make([]byte, 2*frame.MaxBytes)}}
	b.Send(&publish.Item{Out: big, Kind: publish.KindCopy, Receiver: &c, Token: 600})
	b.Send(&publish.Item{Out: outgoing("x"), Kind: publish.KindCopy, Receiver: &c, Token: 601})
	b.Attach(s, 1, sync.OnceFunc(func() { close(s.ended) }))
	var got []int
	for n := 0; n < 602; {
		size := <-s.sizes
		n += size
		got = append(got, size)
	}
	if diff := cmp.Diff([]int{256, 256, 88, 1, 1}, got); diff != "" {
		t.Error(diff)
	}
}

// frameCounter is a publish stream that reports the number of messages in each frame.
type frameCounter struct {
	ended chan struct{}
	sizes chan int
}

func (s *frameCounter) Send(p *frame.Publishes) error {
	s.sizes <- len(p.Items)
	p.Release()
	return nil
}

func (s *frameCounter) CloseSend() error { return nil }

func (s *frameCounter) Recv(rs []frame.Receipt) ([]frame.Receipt, error) {
	<-s.ended
	return rs, io.EOF
}

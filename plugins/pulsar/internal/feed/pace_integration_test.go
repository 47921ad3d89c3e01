// SPDX-License-Identifier: Apache-2.0

//go:build integration

package feed

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker/proxy"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/topic"
)

// sized publishes count messages of n bytes, numbered from there on.
func sized(t *testing.T, peer pulsar.Client, n topic.Name, from, count, size int) {
	t.Helper()
	p, err := peer.CreateProducer(pulsar.ProducerOptions{Topic: n.String(), DisableBatching: true, SendTimeout: -1})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	for i := range count {
		payload := fmt.Appendf(nil, "m%d ", from+i)
		payload = append(payload, bytes.Repeat([]byte{'x'}, size-len(payload))...)
		p.SendAsync(t.Context(), &pulsar.ProducerMessage{Payload: payload}, func(_ pulsar.MessageID, _ *pulsar.ProducerMessage, err error) {
			if err != nil {
				t.Error(err)
			}
		})
	}
	if err := p.FlushWithCtx(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// Large messages that nobody takes wait at the broker: what is ahead is bounded in bytes,
// in all partitions together.
func TestReadAheadIsBounded(t *testing.T) {
	t.Parallel()
	const count, size, room, partitions = 40, 256 << 10, 4 << 20, 2
	b := broker.Broker(t)
	p := proxy.Start(t, b.Address())
	n := parsed(t, name(t))
	b.CreatePartitioned(n.String(), partitions)
	cfg := config(connectedTo(t, p.URL(), b.Token("admin")), "s", n)
	cfg.ReceiverQueue, cfg.ReceiverBytes = 1000, room
	f := opened(t, cfg)
	f.pause()
	peer := raw(t, b)
	for i := range partitions {
		sized(t, peer, n.At(i), i*count, count, size)
	}
	p.Await(proxy.ToClient, proxy.Message, room/size/2) // half of the window may be left
	f.read()
	most := int64(0)
	eventually(t, "all messages", func() bool {
		most = max(most, f.Feed.held.Load())
		return f.got("m") == partitions*count
	})
	for i := range partitions {
		b.AwaitBacklog(n.At(i).String(), "s", 0)
	}
	f.pause()
	sized(t, peer, n.At(0), 2*partitions*count, count, size)
	sized(t, peer, n.At(1), 3*partitions*count, count, size)
	p.Await(proxy.ToClient, proxy.Message, partitions*count+room/size/2)
	most = max(most, f.Feed.held.Load())
	if came := p.Count(proxy.ToClient, proxy.Message) - partitions*count; came > room/size+partitions {
		t.Errorf("%d messages of %d bytes came that nobody reads; there is room for %d bytes", came, size, room)
	}
	if limit := int64(room + partitions*size); most > limit {
		t.Errorf("%d bytes waited, want %d at most", most, limit)
	}
	f.read()
	eventually(t, "the rest", func() bool { return f.got("m") == 2*partitions*count })
	eventually(t, "nothing is held", func() bool { return f.Feed.held.Load() == 0 })
}

// Where messages are suddenly much larger than those before, and more wait than may, the
// consumer is made anew, and they come in smaller portions.
func TestMessagesGrow(t *testing.T) {
	t.Parallel()
	const queue, small, large, size, room = 400, 1000, 200, 100 << 10, 1 << 20
	b := broker.Broker(t)
	n := parsed(t, name(t))
	cfg := config(connected(t, b), "s", n)
	cfg.ReceiverQueue, cfg.ReceiverBytes, cfg.Discovery = queue, room, never
	f := opened(t, cfg)
	peer := raw(t, b)
	publishAll(t, peer, n, 0, small, pulsar.ProducerOptions{DisableBatching: true})
	eventually(t, "small messages", func() bool { return f.got("m") == small })
	permits(t, b, n, "s", queue)
	f.pause()
	part := f.all()[0]
	epoch := part.Epoch()
	done := make(chan struct{})
	most := int64(0)
	go func() {
		defer close(done)
		tick := time.NewTicker(time.Millisecond)
		defer tick.Stop()
		for part.Epoch() == epoch || part.current() == nil {
			most = max(most, f.Feed.held.Load())
			<-tick.C
		}
	}()
	sized(t, peer, n, small, large, size)
	within(t, "another consumer", done)
	if limit := int64(flood*room + batchBytes + size); most > limit {
		t.Errorf("%d bytes waited, want %d at most", most, limit)
	}
	f.read()
	eventually(t, "all messages", func() bool { return f.got("m") == small+large })
	b.AwaitBacklog(n.String(), "s", 0)
	if !strings.Contains(f.log.String(), errFlooded.Error()) {
		t.Error("nothing was logged")
	}
}

// SPDX-License-Identifier: Apache-2.0

package intake_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-zeromq/zmq4"
	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/internal/intake"
	"github.com/longshore-go/longshore/plugins/zmq/internal/message"
)

func TestSingleMessageIsDeliveredAtOnce(t *testing.T) {
	b := listen(t, zmq4.Pull, intake.Options{}, nil)
	p := b.dial(zmq4.Push, "")
	for range 3 {
		want := core.Message{
			Name:    "jobs",
			Headers: core.Headers{{Name: "X-Tenant", Value: []byte("acme")}, {Name: "x-tenant", Value: []byte("b")}},
			Payload: []byte(`{"id":7}`),
		}
		p.write(message.Append(nil, &want, want.Name))
		batch := b.receive(unlimited)
		if len(batch.Deliveries) != 1 {
			t.Fatalf("%d deliveries, want 1", len(batch.Deliveries))
		}
		if diff := cmp.Diff(want, batch.Deliveries[0].Message); diff != "" {
			t.Error(diff)
		}
		if batch.Deliveries[0].Handle != nil {
			t.Error("the delivery has a handle, although it cannot be settled")
		}
		release(batch)
	}
}

func TestRoomIsObeyed(t *testing.T) {
	b := listen(t, zmq4.Pull, intake.Options{}, nil)
	p := b.dial(zmq4.Push, "")
	p.send("jobs", numbers("p", 20)...)
	b.expectNothing(pluginapi.Room{})
	b.expectNothing(pluginapi.Room{Messages: 0, Bytes: 100})
	b.expectNothing(pluginapi.Room{Messages: 10, Bytes: 0})
	for i := range 5 {
		got := b.receive(pluginapi.Room{Messages: 1, Bytes: 1 << 20})
		if len(got.Deliveries) != 1 || string(got.Deliveries[0].Message.Payload) != fmt.Sprintf("p %d", i) {
			t.Fatalf("with room for one: %v", got.Deliveries)
		}
	}
	// A batch may exceed the byte credit by at most one message.
	if got := b.receive(pluginapi.Room{Messages: 100, Bytes: 4}); len(got.Deliveries) != 2 {
		t.Errorf("with room for 4 bytes and messages of 3: %d messages, want 2", len(got.Deliveries))
	}
	for i := range 100 {
		_ = b.in.PublishLoopback(core.Message{Name: "jobs", Payload: fmt.Appendf(nil, "own %d", i)}, pluginapi.PurposeRetry)
	}
	b.expectNothing(pluginapi.Room{})
	if got := b.receive(pluginapi.Room{Messages: 3, Bytes: 1 << 20}); len(got.Deliveries) != 3 {
		t.Errorf("with room for 3 and own messages: %d", len(got.Deliveries))
	}
}

func TestReceiveEndsWithItsContext(t *testing.T) {
	b := listen(t, zmq4.Pull, intake.Options{}, nil)
	p := b.dial(zmq4.Push, "")
	b.expectNothing(unlimited)
	ended := errors.New("ended")
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(ended)
	p.send("jobs", "m1")
	waittest.Until(t, "the peer is served", func() bool { return len(b.served(1)) == 1 })
	batch, err := b.in.Receive(ctx, unlimited)
	if len(batch.Deliveries) > 0 || !errors.Is(err, ended) {
		t.Errorf("got %d deliveries and %v, want none and the cause", len(batch.Deliveries), err)
	}
	if got := b.texts(1, unlimited); got[0] != "m1" {
		t.Errorf("then %q, want m1", got)
	}
	done := make(chan error, 1)
	go func() {
		_, err := b.in.Receive(t.Context(), unlimited)
		done <- err
	}()
	b.in.Stop()
	p.nc.Close()
	if err := <-done; !errors.Is(err, io.EOF) {
		t.Errorf("after Stop Receive returns %v, want io.EOF", err)
	}
	if err := waittest.Receive(t, b.ends); err != nil {
		t.Errorf("after Stop Serve returns %v, want nil", err)
	}
}

// A batch grows until it fills one frame of the plugin protocol.
func TestBatchesFillAFrame(t *testing.T) {
	b := listen(t, zmq4.Pull, intake.Options{}, nil)
	for _, c := range []struct{ size, count, least, most int }{
		{8, 4000, 256, 256},
		{512, 10_000, 190, 220},
		{16 << 10, 60, 7, 7},
		{300 << 10, 6, 1, 1},
	} {
		p := b.dial(zmq4.Push, "")
		body := strings.Repeat("x", c.size)
		largest := 0
		for try := 0; try < 100 && largest < c.least; try++ { // retry, because a slow sender may not fill a batch
			go func() {
				for range c.count {
					p.nc.Write(message.Append(nil, &core.Message{Payload: []byte(body)}, "jobs"))
				}
			}()
			for got := 0; got < c.count; {
				batch := b.receive(unlimited)
				got += len(batch.Deliveries)
				largest = max(largest, len(batch.Deliveries))
				release(batch)
				time.Sleep(100 * time.Microsecond) // simulate a busy host
			}
		}
		if largest < c.least || largest > c.most {
			t.Errorf("message size %d: the largest batch had %d messages, want %d to %d", c.size, largest, c.least, c.most)
		}
	}
}

// A peer that floods does not starve other peers.
func TestPeersTakeTurns(t *testing.T) {
	for _, others := range []int{1, 7, 299} {
		t.Run(fmt.Sprint(others, " others"), func(t *testing.T) {
			b := listen(t, zmq4.Pull, intake.Options{}, nil)
			flood := b.dial(zmq4.Push, "")
			var flooding sync.WaitGroup
			var raw []byte
			for range 100 {
				raw = message.Append(raw, &core.Message{Payload: make([]byte, 500)}, "flood")
			}
			flooding.Go(func() {
				for {
					if _, err := flood.nc.Write(raw); err != nil {
						return
					}
				}
			})
			defer flooding.Wait()
			defer flood.nc.Close()
			for range 100 {
				release(b.receive(unlimited)) // wait until the flood is being read in large chunks
			}
			for range others {
				b.dial(zmq4.Push, "").send("lone", "m")
			}
			waittest.Until(t, "the peers have messages ready", func() bool { return b.in.Ready() == others+1 })
			var names []string
			for lone := 0; lone < others; {
				batch := b.receive(unlimited)
				for i := range batch.Deliveries {
					name := batch.Deliveries[i].Message.Name
					names = append(names, name)
					if name == "lone" {
						lone++
					}
				}
				release(batch)
			}
			if before := slices.Index(names, "lone"); before > turnMessages {
				t.Errorf("%d flood messages came before the first of %d single messages, want at most one turn", before, others)
			}
			slices.Reverse(names)
			if most := others + 2*turnMessages + others; len(names)-slices.Index(names, "lone") > most {
				t.Errorf("the last of %d single messages was number %d, want it among the first %d", others, len(names), most)
			}
		})
	}
}

// turnMessages is how many 500-byte messages a peer may add to a batch in one turn, which is limited to 16 KiB.
const turnMessages = 30

// Peers that all have a backlog get about the same number of bytes each.
func TestBusyPeersShare(t *testing.T) {
	const peers, each = 100, 400
	b := listen(t, zmq4.Pull, intake.Options{}, nil)
	all := make([]*remote, peers)
	for i := range all {
		all[i] = b.dial(zmq4.Push, "")
	}
	b.served(peers)
	for i, p := range all {
		size := 300 + 200*(i%3)
		list := numbers(fmt.Sprint("p", i), each)
		for i := range list {
			list[i] += strings.Repeat(" ", size)
		}
		p.send("jobs", list...)
	}
	var got []string
	bytes := map[string]int{}
	for len(got) < peers*each/4 {
		waittest.Until(t, "the peers have messages ready", func() bool { return b.in.Ready() == peers }) // simulate a host that is slower than every peer
		batch := b.receive(unlimited)
		for i := range batch.Deliveries {
			text := string(batch.Deliveries[i].Message.Payload)
			who, _, _ := strings.Cut(text, " ")
			bytes[who] += len(text)
			got = append(got, strings.TrimRight(text, " "))
		}
		release(batch)
	}
	inOrder(t, got)
	least, most := 1<<30, 0
	for _, n := range bytes {
		least, most = min(least, n), max(most, n)
	}
	if len(bytes) != peers || most-least > 2*16<<10 {
		t.Errorf("%d of %d peers had a turn, of %d to %d bytes", len(bytes), peers, least, most)
	}
}

// An idle peer holds no buffer, even after it has sent large messages.
func TestQuietPeersHoldNoMemory(t *testing.T) {
	const peers = 200
	b := listen(t, zmq4.Pull, intake.Options{}, nil)
	all := make([]*remote, peers)
	for i := range all {
		all[i] = b.dial(zmq4.Push, "")
	}
	b.served(peers)
	round := func() (heap uint64) {
		for _, p := range all {
			p.send("jobs", strings.Repeat("x", 100_000), "y")
		}
		for n := 0; n < 2*peers; {
			batch := b.receive(unlimited)
			n += len(batch.Deliveries)
			release(batch)
		}
		b.expectNothing(unlimited)
		runtime.GC() // it takes two collections to empty a sync.Pool
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	runtime.GC()
	runtime.GC()
	var before runtime.MemStats
	runtime.ReadMemStats(&before)
	if after := round(); after > before.HeapAlloc+peers*2048 {
		t.Errorf("%d quiet peers hold %d bytes each", peers, (after-before.HeapAlloc)/peers)
	}
}

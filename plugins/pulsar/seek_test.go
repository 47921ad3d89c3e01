// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pulsar_test

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// payloadCounter counts how often each payload was handled.
type payloadCounter struct {
	mu sync.Mutex
	n  map[string]int
}

func (c *payloadCounter) add(payload []byte) (all int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.n == nil {
		c.n = map[string]int{}
	}
	c.n[string(payload)]++
	for _, n := range c.n {
		all += n
	}
	return all
}

func (c *payloadCounter) of(n int) []int {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := make([]int, n)
	for i := range out {
		out[i] = c.n[strconv.Itoa(i)]
	}
	return out
}

// A seek to the earliest message, while eight handlers run, redelivers every message. Acks of deliveries
// from before the seek must not suppress the replay.
func TestSeekUnderLoad(t *testing.T) {
	t.Parallel()
	forEachType(t, all, func(t *testing.T, o settings.SubscribeOptions) {
		const n = 100
		s := newService(t, serviceOptions{})
		orders := s.subscription("t", o)
		var handled payloadCounter
		half := make(chan struct{})
		s.Handle(orders, func(m *host.Message[[]byte]) error {
			if handled.add(m.Value) == n/2 {
				close(half)
			}
			return nil
		}, host.Workers(8))
		s.Start()
		s.put("t", numbered(n)...)
		waittest.Receive(t, half)
		before := handled.of(n)
		if err := orders.Seek(t.Context(), host.Earliest()); err != nil {
			t.Fatalf("%v\n%s", err, s.Log)
		}
		s.Eventually("every message is handled once more", func() bool {
			return allIncreased(before, handled.of(n))
		})
		s.awaitBacklog(0)
		endAll(s)
	})
}

// allIncreased reports whether after[i] > before[i] for every i.
func allIncreased(before, after []int) bool {
	for i := range before {
		if after[i] <= before[i] {
			return false
		}
	}
	return true
}

// Seek works with the earliest and latest positions, a time, and a delivery's position, with and without
// partitions.
func TestSeekToPositions(t *testing.T) {
	t.Parallel()
	for name, partitions := range map[string]int{"one topic": 0, "partitions": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newService(t, serviceOptions{})
			if partitions > 0 {
				s.b.CreatePartitioned(s.topic("t"), partitions)
			}
			orders := s.subscription("t", settings.SubscribeOptions{})
			positions := map[string][]byte{}
			s.Handle(orders, func(m *host.Message[[]byte]) error {
				positions[string(m.Value)] = m.Clone().Position()
				return nil
			})
			s.Start()
			s.b.CreateSubscription(s.topic("t"), "keeps") // otherwise the broker could delete acked messages
			s.put("t", keyed(0, 4)...)
			s.AwaitRuns(4)
			between := time.Now()
			time.Sleep(2 * time.Millisecond) // publish times are in whole milliseconds
			s.put("t", keyed(4, 8)...)
			s.AwaitRuns(4)
			for _, step := range []struct {
				to   host.Position
				want []string
			}{
				{host.Earliest(), []string{"0", "1", "2", "3", "4", "5", "6", "7"}},
				{host.PublishedAfter(between), []string{"4", "5", "6", "7"}},
				{host.AtPosition(positions["6"]), []string{"6", "7"}}, // 6 and 7 share a key, and therefore a partition
			} {
				if err := orders.Seek(t.Context(), step.to); err != nil {
					t.Fatalf("%v\n%s", err, s.Log)
				}
				var got []string
				for _, run := range s.AwaitRuns(len(step.want)) {
					var topic, attempt, payload string
					_, _ = fmt.Sscan(run, &topic, &attempt, &payload)
					got = append(got, payload)
				}
				slices.Sort(got)
				if !slices.Equal(got, step.want) {
					t.Errorf("after a seek to %v: got %v, want %v", step.to, got, step.want)
				}
			}
			if err := orders.Seek(t.Context(), host.Earliest()); err != nil {
				t.Fatal(err)
			}
			if err := orders.Seek(t.Context(), host.Latest()); err != nil {
				t.Fatal(err)
			}
			_ = s.RemainingRuns() // discard the runs between the two seeks
			s.put("t", keyed(8, 9)...)
			s.Eventually("the new message is handled", func() bool {
				return slices.ContainsFunc(s.Runs(), func(run string) bool { return run == s.run("t", 1, "8") })
			})
			endAll(s)
		})
	}
}

// keyed returns messages with numbers in [from, to). In each group of four, the first two messages
// have their own keys and the last two share the key "late".
func keyed(from, to int) (ms []*lib.ProducerMessage) {
	for i := from; i < to; i++ {
		m := &lib.ProducerMessage{Payload: []byte(strconv.Itoa(i)), Key: "late"}
		if i%4 < 2 {
			m.Key = fmt.Sprint("early ", i)
		}
		ms = append(ms, m)
	}
	return ms
}

// If two hosts share a subscription and one of them seeks, every message is redelivered to one host or the other.
func TestSeekOfASharedSubscription(t *testing.T) {
	t.Parallel()
	const n = 60
	var subs []*host.Subscription
	h := &runLog{}
	var hosts []*service
	for i := range 2 {
		s := newService(t, serviceOptions{})
		sub := s.subscription("t", settings.SubscribeOptions{})
		s.Handle(sub, func(m *host.Message[[]byte]) error {
			h.add(i, m)
			return nil
		})
		s.Start()
		subs, hosts = append(subs, sub), append(hosts, s)
	}
	hosts[0].put("t", numbered(n)...)
	h.await(hosts[0], n/2)
	before := countsOf(h.all(), n)
	if err := subs[0].Seek(t.Context(), host.Earliest()); err != nil {
		t.Fatal(err)
	}
	hosts[0].Eventually("every message is handled once more", func() bool { return allIncreased(before, countsOf(h.all(), n)) })
	hosts[0].awaitBacklog(0)
	endAll(hosts...)
}

// countsOf returns how often each of the messages 0 to n-1 was handled.
func countsOf(runs []hostRun, n int) []int {
	out := make([]int, n)
	for _, r := range runs {
		if i, err := strconv.Atoi(r.payload); err == nil && i < n {
			out[i]++
		}
	}
	return out
}

// A seek to an invalid position, or to one from another topic, is refused. The subscription keeps working.
func TestSeekToAForeignPositionIsRefused(t *testing.T) {
	t.Parallel()
	s := newService(t, serviceOptions{})
	orders := s.subscription("t", settings.SubscribeOptions{})
	other := host.To[[]byte](s.Host, s.in.To(s.topic("other")))
	s.Handle(orders, func(*host.Message[[]byte]) error { return nil })
	s.Start()
	r, err := other.Publish(t.Context(), []byte("x"))
	if err != nil {
		t.Fatal(err)
	}
	for what, position := range map[string][]byte{"no position": []byte("sequence 7"), "another topic's": r.Position} {
		var f *core.Fault
		if err := orders.Seek(t.Context(), host.AtPosition(position)); !errors.As(err, &f) || f.Transient {
			t.Errorf("%s: %v", what, err)
		}
	}
	s.put("t", numbered(1)...)
	s.expectRuns(1, "0")
	s.Stop()
}

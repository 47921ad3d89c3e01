// SPDX-License-Identifier: Apache-2.0

// Command backlogs is the service of the memory benchmark. Its argument is a [workload.Backlogs] as
// JSON. Once it has handled every message, it shuts down and prints [workload.Done] and its rate.
package main

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"sync"
	"time"

	"github.com/longshore-go/longshore/bench/workload"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/service"
)

const workers = 16 // workers per subscription

type consumer struct {
	workload.Backlogs
	stop context.CancelFunc

	mu          sync.Mutex
	handled     map[uint64]bool // keyed by message number, so that a duplicate cannot hide a lost message
	first, last time.Time       // the start of the first handler call, and the end of the last
}

func main() {
	ctx, stop := context.WithCancel(context.Background())
	c := consumer{stop: stop, handled: map[uint64]bool{}}
	if len(os.Args) != 2 || json.Unmarshal([]byte(os.Args[1]), &c.Backlogs) != nil {
		log.Fatal("usage: backlogs JSON")
	}
	s := service.Service{Name: "backlogs", Journal: c.Journal, Register: c.register}
	if c.Budget > 0 {
		s.Options = append(s.Options, host.WithMemoryBudget(c.Budget))
	}
	if err := s.Run(ctx); err != nil {
		log.Fatal(err)
	}
	if len(c.handled) != c.Messages {
		log.Fatalf("handled %d of %d messages", len(c.handled), c.Messages)
	}
	rate := float64(c.Messages) / c.last.Sub(c.first).Seconds()
	_, _ = fmt.Fprintln(os.Stdout, workload.Done, rate) // a missing line fails the benchmark
}

func (c *consumer) register(h *host.Host) {
	rules := []host.Rule{host.Workers(workers)}
	if c.LocalRetries {
		rules = append(rules, host.LocalRetries())
	}
	broker := h.Endpoint("broker", host.Plugin{Name: c.Transport, Path: c.Plugin}, c.Settings)
	for _, topic := range c.Topics {
		host.Handle(broker.Subscription(topic, host.Options(c.Options)), c.handle, rules...)
	}
}

func (c *consumer) handle(_ context.Context, m *host.Message[[]byte]) error {
	if len(m.Value) != c.Size {
		log.Fatalf("got a payload of %d bytes, want %d", len(m.Value), c.Size)
	}
	start := time.Now()
	time.Sleep(c.Work)
	c.count(binary.BigEndian.Uint64(m.Value), start)
	if c.RetryAfter > 0 {
		return host.RetryAfter(c.RetryAfter, nil)
	}
	return nil
}

func (c *consumer) count(number uint64, start time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.first.IsZero() {
		c.first = start
	}
	c.last = time.Now()
	c.handled[number] = true
	if len(c.handled) == c.Messages {
		c.stop()
	}
}

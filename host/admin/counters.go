// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"net/http"
	"slices"
	"sync"
	"time"
	"weak"

	"github.com/longshore-go/longshore/host"
)

const (
	sampleInterval = 10 * time.Second
	maxSamples     = int(time.Hour/sampleInterval) + 1
)

// sampler keeps an hour of counters, so that the console's charts are filled when it opens.
type sampler struct {
	health func() host.Health

	mu      sync.Mutex
	samples []sample // oldest first
}

type sample struct {
	Time          time.Time  `json:"time"`
	Subscriptions []counters `json:"subscriptions"`
}

type counters struct {
	Endpoint     string `json:"endpoint"`
	Subscription string `json:"subscription"`
	Acked        uint64 `json:"acked"`
	Retried      uint64 `json:"retried"`
	DeadLettered uint64 `json:"dead_lettered"`
	Waited       uint64 `json:"waited,omitempty"`
}

func newSample(h host.Health) sample {
	s := sample{Time: time.Now().UTC(), Subscriptions: []counters{}}
	for _, e := range h.Endpoints {
		for _, sub := range e.Subscriptions {
			c := sub.Counters
			s.Subscriptions = append(s.Subscriptions, counters{e.Name, sub.Name, c.Acked, c.Retried, c.DeadLettered, c.Waited})
		}
	}
	return s
}

// tick takes a sample and schedules the next, until the host has stopped. The timer holds only a weak pointer
// to s, so that sampling also ends if the handler is discarded and the host never runs.
func (s *sampler) tick() {
	h := s.health()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.samples = append(s.samples[max(0, len(s.samples)+1-maxSamples):], newSample(h))
	if h.State != host.StateStopped {
		self := weak.Make(s)
		time.AfterFunc(sampleInterval, func() {
			if s := self.Value(); s != nil {
				s.tick()
			}
		})
	}
}

// list returns the samples, followed by one taken now. A client can use that last one to align its clock.
func (s *sampler) list(*http.Request) (any, error) {
	s.mu.Lock()
	all := slices.Clone(s.samples)
	s.mu.Unlock()
	return page[sample]{Items: append(all, newSample(s.health()))}, nil
}

// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
)

// progressInterval is the time between shutdown progress logs. A normal shutdown
// finishes before the first log.
const progressInterval = 10 * time.Second

// logShutdownProgress logs shutdown progress periodically until end is called.
func (r *run) logShutdownProgress() (end func()) {
	ended := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		t := time.NewTicker(progressInterval)
		defer t.Stop()
		for {
			select {
			case <-t.C:
				r.logRemainingWork()
			case <-ended:
				return
			}
		}
	})
	return func() {
		close(ended)
		wg.Wait()
	}
}

func (r *run) logRemainingWork() {
	var left []string
	add := func(n uint64, what, of string) {
		if n > 0 {
			left = append(left, fmt.Sprintf("%d %s of %s", n, what, of))
		}
	}
	for _, s := range r.subs {
		c := s.consumer.Counters()
		name := core.Destination{Endpoint: s.endpoint.config.name, Name: s.config.name}
		add(c.InWork-min(c.InWork, c.Waiting), "in-flight deliveries", name.String())
		if s.hooks != nil {
			add(s.hooks.pending(), "hook calls", name.String())
		}
	}
	for _, w := range r.durable.Copies().List() {
		add(uint64(w.Count), "waiting copies", core.Destination{Endpoint: w.Endpoint, Name: w.Subscription}.String())
	}
	for _, a := range r.endpoints {
		add(uint64(max(a.window.Missing(), 0)), "unconfirmed publishes", "endpoint "+a.config.name)
	}
	if len(left) > 0 {
		r.log.Info("shutdown is waiting", "for", strings.Join(left, ", "), "limit", r.drainLimitAttr())
	}
}

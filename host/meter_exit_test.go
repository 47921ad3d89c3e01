// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
)

// If a meter calls Goexit, as t.Fatal does, the host panics with the method's name. Otherwise it would
// silently lose one of its goroutines and hang.
func TestMeterThatEndsItsGoroutine(t *testing.T) {
	g := &guardedMeter{meter: exiting{}}
	for name, f := range map[string]func(){
		"Handled":         func() { g.handled(g.meter.Handled, &HandledEvent{}) },
		"Settled":         func() { g.Settled(SettledEvent{}) },
		"Published":       func() { g.Published(PublishedEvent{}) },
		"EndpointChanged": func() { g.EndpointChanged(EndpointEvent{}) },
	} {
		recovered := make(chan any)
		go func() {
			defer func() { recovered <- recover() }()
			f()
		}()
		if got := fmt.Sprint(<-recovered); !strings.HasPrefix(got, "longshore: Meter."+name+" called runtime.Goexit") {
			t.Errorf("%s: got the panic %s", name, got)
		}
	}
}

// exiting is a meter whose methods call runtime.Goexit.
type exiting struct{}

func (exiting) Handled(HandledEvent)          { runtime.Goexit() }
func (exiting) Settled(SettledEvent)          { runtime.Goexit() }
func (exiting) Published(PublishedEvent)      { runtime.Goexit() }
func (exiting) EndpointChanged(EndpointEvent) { runtime.Goexit() }

// SPDX-License-Identifier: Apache-2.0

package zmq_test

import (
	"context"
	"regexp"
	"sync"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/plugintest"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// `make cards` runs the whole conformance suite on a bound queue and a bound fan-out. For the other
// kinds of socket, these tests run only the cases that depend on the socket.
var sendingCases = plugintest.Only(regexp.MustCompile(`^(setup|inspect|process/link|honesty|publish|stop)`))

// collectors routes received messages to callbacks by message name.
type collectors struct {
	mu sync.Mutex
	by map[string]func(core.Message)
}

func (c *collectors) set(name string, got func(core.Message)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if got == nil {
		delete(c.by, name)
		return
	}
	c.by[name] = got
}

func (c *collectors) take(m core.Message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if got := c.by[m.Name]; got != nil {
		got(m)
	}
}

// The plugin connects and sends to one reader that all cases share. Each case uses its own message names.
func TestConformanceSending(t *testing.T) {
	t.Parallel()
	for pattern, all := range map[string]string{settings.PatternQueue: "all", settings.PatternFanOut: "conform-"} {
		t.Run(pattern, func(t *testing.T) {
			reader := connect(t, binds(pattern, anyPort), reading(all))
			c := &collectors{by: make(map[string]func(core.Message))}
			reader.respond(all, func(m core.Message) []pluginapi.Outgoing { c.take(m); return nil })
			set := dials(pattern, reader.address())
			if pattern == settings.PatternFanOut {
				set.SendQueueBytes = 256 << 20 // the suite's largest message would fill the default queue and cause drops
			}
			plugintest.Run(t, plugintest.Subject{
				Path: pluginPath(t), Settings: set, SendOnly: true,
				Collect: func(ctx context.Context, at plugintest.Place, ready func(), got func(core.Message)) error {
					c.set(at.Name, got)
					defer c.set(at.Name, nil)
					ready()
					<-ctx.Done()
					return nil
				},
			}, sendingCases)
		})
	}
}

// SPDX-License-Identifier: Apache-2.0

package zmq_test

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/plugintest"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// `make cards` runs the whole conformance suite on a bound queue and a bound fan-out. For the other
// kinds of socket, these tests run only the cases that depend on the socket.
var (
	receivingCases = plugintest.Only(regexp.MustCompile(`^(setup|inspect|process/link|credit|settle/(order|caught-up|burst)|unsettled|stop|kill/plugin|leak)`))
	sendingCases   = plugintest.Only(regexp.MustCompile(`^(setup|inspect|process/link|honesty|publish|stop)`))
)

// The plugin connects to one PUSH sender that all cases share. The sender uses ipc, where a write to a
// plugin that has just exited fails at once. Over TCP, that message would be lost.
func TestConformanceDialing(t *testing.T) {
	t.Parallel()
	sender := connect(t, binds(settings.PatternQueue, "ipc://"+filepath.Join(tempdir.Short(t), "s.sock")), pluginapi.Usage{})
	var turn sync.Mutex // only one goroutine at a time may publish on a connection
	plugintest.Run(t, plugintest.Subject{
		Path:         pluginPath(t),
		Settings:     dials(settings.PatternQueue, sender.address()),
		Subscription: "jobs",
		Inject: func(ctx context.Context, at plugintest.Place, messages []core.Message) error {
			turn.Lock()
			defer turn.Unlock()
			var out []pluginapi.Outgoing
			for _, m := range messages {
				m.Name = at.Name
				out = append(out, pluginapi.Outgoing{Message: m, Purpose: pluginapi.PurposeApplication})
			}
			return publishAll(ctx, sender.conn, out)
		},
	}, receivingCases)
}

// publishAll publishes and waits up to a second for receipts. A timeout is not an error: if the reader
// has stopped, the sender keeps the messages until the next reader connects.
func publishAll(ctx context.Context, c pluginapi.Conn, out []pluginapi.Outgoing) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	receipts := make(chan pluginapi.Receipt, len(out))
	c.Publish(ctx, out, func(_ int, r pluginapi.Receipt) { receipts <- r })
	for range out {
		select {
		case r := <-receipts:
			if r.Status != pluginapi.ReceiptConfirmed {
				return fmt.Errorf("receipt %d: %w", r.Status, r.Fault)
			}
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}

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

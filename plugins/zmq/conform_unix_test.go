// SPDX-License-Identifier: Apache-2.0

//go:build unix

package zmq_test

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/plugintest"
	"github.com/longshore-go/longshore/plugins/zmq/internal/message"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// receivingCases is like sendingCases, for a socket that receives.
var receivingCases = plugintest.Only(regexp.MustCompile(`^(setup|inspect|process/link|credit|settle/(order|caught-up|burst)|unsettled|stop|kill/plugin|leak)`))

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

// askers holds one DEALER connection per responder socket. They send requests and discard the replies.
type askers struct {
	mu   sync.Mutex
	by   map[string]*asker
	done sync.WaitGroup
}

// asker is one DEALER connection. Its gone channel is closed on disconnect.
type asker struct {
	nc   net.Conn
	gone chan struct{}
}

// ask waits for a responder to listen in the test case's directory, then sends it the messages.
func (a *askers) ask(ctx context.Context, at plugintest.Place, messages []core.Message) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	var raw []byte
	for i := range messages {
		raw = message.Append(raw, &messages[i], at.Name)
	}
	path := filepath.Join(at.Dir, socketFile)
	for {
		c, err := a.connTo(ctx, path)
		if err != nil {
			return err
		}
		n, err := c.nc.Write(raw)
		if err == nil || n > 0 || ctx.Err() != nil {
			return err
		}
		<-c.gone // the connection was already closed; wait for its reader to exit, then reconnect
	}
}

// connTo returns the connection to path, and dials if necessary. The caller holds a.mu.
func (a *askers) connTo(ctx context.Context, path string) (*asker, error) {
	if c := a.by[path]; c != nil {
		select {
		case <-c.gone:
		default:
			return c, nil
		}
	}
	nc, err := dialSocket(ctx, path)
	if err != nil {
		return nil, err
	}
	conn, err := zmtp.Open(ctx, nc, zmtp.Options{Type: zmq4.Dealer, MaxMessage: 1 << 20})
	if err != nil {
		return nil, err
	}
	c := &asker{nc: nc, gone: make(chan struct{})}
	a.by[path] = c
	a.done.Go(func() {
		defer close(c.gone)
		discardUntilClosed(conn)
	})
	return c, nil
}

// discardUntilClosed discards incoming messages until the connection ends, then closes it.
func discardUntilClosed(c *zmtp.Conn) {
	defer func() { _ = c.NetConn().Close() }()
	r := c.Reader()
	defer r.Close()
	var f zmtp.Frames
	for r.Fill() == nil {
		for ok := true; ok; {
			ok, _ = r.Next(&f)
		}
		r.Release()
	}
}

// dialSocket retries until the Unix socket accepts a connection.
func dialSocket(ctx context.Context, path string) (nc net.Conn, err error) {
	waittest.Within(waittest.Timeout, func() bool {
		nc, err = (&net.Dialer{}).DialContext(ctx, "unix", path)
		return err == nil || ctx.Err() != nil
	})
	return nc, err
}

// close ends all connections.
func (a *askers) close() {
	a.mu.Lock()
	for _, c := range a.by {
		_ = c.nc.Close()
	}
	a.mu.Unlock()
	a.done.Wait()
}

const socketFile = "s.sock"

// The plugin is the responder, and raw DEALER peers send it requests.
func TestConformanceResponder(t *testing.T) {
	t.Parallel()
	a := &askers{by: make(map[string]*asker)}
	t.Cleanup(a.close)
	plugintest.Run(t, plugintest.Subject{
		Path:         pluginPath(t),
		Settings:     binds(settings.PatternRPC, "ipc://"+filepath.Join(plugintest.DirWord, socketFile)),
		Subscription: "sum",
		Inject: func(ctx context.Context, at plugintest.Place, messages []core.Message) error {
			ctx, cancel := context.WithTimeout(ctx, servicetest.Timeout)
			defer cancel()
			return a.ask(ctx, at, messages)
		},
	}, receivingCases)
}

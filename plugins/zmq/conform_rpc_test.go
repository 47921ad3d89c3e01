// SPDX-License-Identifier: Apache-2.0

package zmq_test

import (
	"context"
	"net"
	"path/filepath"
	"regexp"
	"sync"
	"testing"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/plugintest"
	"github.com/longshore-go/longshore/plugins/zmq/internal/message"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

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

// The plugin is the requester, and its peer echoes each request.
func TestConformanceRequests(t *testing.T) {
	responder := connect(t, binds(settings.PatternRPC, anyPort), reading("echo"))
	responder.respond("echo", func(m core.Message) []pluginapi.Outgoing {
		if m.Name != "echo" {
			return nil
		}
		return []pluginapi.Outgoing{replyTo(m, string(m.Payload))}
	})
	plugintest.Run(t, plugintest.Subject{
		Path:     pluginPath(t),
		Settings: dials(settings.PatternRPC, responder.address()),
		SendOnly: true,
		Echo:     "echo",
		Collect: func(ctx context.Context, _ plugintest.Place, ready func(), _ func(core.Message)) error {
			ready()
			<-ctx.Done() // these cases send only requests, so there is nothing to collect
			return nil
		},
	}, plugintest.Only(regexp.MustCompile(`^(inspect|request|process/link)`)))
}

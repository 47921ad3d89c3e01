// SPDX-License-Identifier: Apache-2.0

package zmq_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

func TestMain(m *testing.M) {
	if args := strings.Split(os.Getenv(hostChild), "\n"); len(args) == 3 {
		serveUntilKilled(args[0], args[1], args[2])
		return
	}
	leaktest.Main(m)
}

// anyPort is a local address with a port that the system chooses.
const anyPort = "tcp://127.0.0.1:0"

// heldPort returns an address whose port is reserved for the test, even while nothing
// listens on it.
func heldPort(t testing.TB) string {
	t.Helper()
	return fmt.Sprintf("tcp://127.0.0.1:%d", freeport.Hold(t))
}

// undialed is an address for endpoints that never open a socket to it.
const undialed = "tcp://127.0.0.1:1"

// pluginPath builds the plugin and returns the path of its executable.
func pluginPath(t *testing.T) string {
	t.Helper()
	return programtest.Path(t, "github.com/longshore-go/longshore/plugins/zmq/longshore-transport-zmq")
}

// configure configures an endpoint that logs to log, which may be nil.
func configure(t testing.TB, set settings.Settings, log io.Writer) pluginapi.Endpoint {
	t.Helper()
	return servicetest.Configure(t, zmq.New(), set, nil, log)
}

// counting wraps a transport and supplies it with a loss counter.
type counting struct {
	pluginapi.Transport
	lost *pluginapi.LossCounter
}

func (c counting) Configure(s pluginapi.Settings) (pluginapi.Endpoint, error) {
	s.Lost = c.lost
	return c.Transport.Configure(s)
}

// fixture is an endpoint that is called directly, without a host.
type fixture struct {
	t    testing.TB
	ctx  context.Context //nolint:containedctx // the test's context
	conn pluginapi.Conn
	log  *logtest.Log
	lost pluginapi.LossCounter
	end  func() []byte // closes the endpoint and returns its resume state; safe to call twice
}

// reading returns a Usage that declares one subscription.
func reading(name string) pluginapi.Usage {
	return pluginapi.Usage{Registrations: registrations(name)}
}

// connect inspects u and connects the endpoint.
func connect(t testing.TB, set settings.Settings, u pluginapi.Usage) *fixture {
	t.Helper()
	b, err := resume(t, set, u, nil)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// resume is like the function connect, but passes the resume state of an earlier connection.
func resume(t testing.TB, set settings.Settings, u pluginapi.Usage, state []byte) (*fixture, error) {
	t.Helper()
	return connectVia(t, nil, set, u, state)
}

// connectVia is like the function resume, but takes a dial function. If dial is nil, it uses real sockets.
func connectVia(t testing.TB, dial func() (net.Conn, error), set settings.Settings, u pluginapi.Usage, state []byte) (*fixture, error) {
	t.Helper()
	b := &fixture{t: t, log: &logtest.Log{}}
	e := servicetest.Configure(t, counting{zmq.New(), &b.lost}, set, nil, b.log)
	if dial != nil {
		zmq.SetDial(e, dial)
	}
	e.Inspect(u)
	ctx, cancel := context.WithTimeout(context.Background(), servicetest.Timeout)
	b.ctx = ctx
	var err error
	if b.conn, err = e.Connect(ctx, state); err != nil {
		cancel()
		return nil, err
	}
	b.end = sync.OnceValue(func() []byte {
		defer cancel()
		resume, err := b.conn.Close(ctx)
		if err != nil {
			t.Errorf("close: %v", err)
		}
		return resume
	})
	t.Cleanup(func() { b.end() })
	return b, nil
}

// address returns the address that the endpoint listens on.
func (b *fixture) address() string {
	b.t.Helper()
	as := b.conn.(pluginapi.Addresser).Addresses()
	if len(as) != 1 {
		b.t.Fatalf("addresses %v", as)
	}
	return as[0]
}

// subscribe opens a subscription that is closed before the endpoint is.
func (b *fixture) subscribe(name string) pluginapi.Subscription {
	b.t.Helper()
	s, err := b.conn.Subscribe(b.ctx, pluginapi.Registration{Name: name})
	if err != nil {
		b.t.Fatal(err)
	}
	return s
}

// take receives n deliveries and returns clones, because their memory may be reused.
func (b *fixture) take(s pluginapi.Subscription, n int) []pluginapi.Delivery {
	b.t.Helper()
	var ds []pluginapi.Delivery
	for len(ds) < n {
		batch, err := s.Receive(b.ctx, pluginapi.Room{Messages: n - len(ds), Bytes: servicetest.AmpleRoom.Bytes})
		for _, d := range batch.Deliveries {
			d.Message = d.Message.Clone()
			ds = append(ds, d)
		}
		if batch.Memory != nil {
			batch.Memory.Release()
		}
		if err != nil {
			b.t.Fatalf("received %d of %d: %v\n%s", len(ds), n, err, b.log)
		}
	}
	return ds
}

// expectNothing waits briefly and fails the test if a message arrives.
func (b *fixture) expectNothing(s pluginapi.Subscription) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, 50*time.Millisecond)
	defer cancel()
	batch, err := s.Receive(ctx, servicetest.AmpleRoom)
	if len(batch.Deliveries) > 0 || !errors.Is(err, context.DeadlineExceeded) {
		b.t.Errorf("received %v, %v", servicetest.Texts(batch.Deliveries), err)
	}
}

// publish sends msgs and waits for their receipts.
func (b *fixture) publish(msgs ...pluginapi.Outgoing) []pluginapi.Receipt {
	b.t.Helper()
	return servicetest.Publish(b.ctx, b.t, b.conn, msgs...)
}

// mustPublish publishes messages and checks that they are confirmed.
func (b *fixture) mustPublish(msgs ...pluginapi.Outgoing) {
	b.t.Helper()
	for i, r := range b.publish(msgs...) {
		if r.Status != pluginapi.ReceiptConfirmed || r.Unrouted {
			b.t.Fatalf("message %d: %+v %v", i, r, r.Fault)
		}
	}
}

// longestWait is the maximum peer_wait. Test peers may be slow to connect.
const longestWait = core.Duration(10 * time.Second)

// binds and dials return the settings for the two sides of a connection.
func binds(pattern, address string) settings.Settings {
	return settings.Settings{Pattern: pattern, Bind: address, PeerWait: longestWait}
}

func dials(pattern string, addresses ...string) settings.Settings {
	return settings.Settings{Pattern: pattern, Connect: addresses, PeerWait: longestWait}
}

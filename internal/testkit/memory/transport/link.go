// SPDX-License-Identifier: Apache-2.0

package transport

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/wire"
	"github.com/longshore-go/longshore/pluginapi"
)

// The range of delays between reconnect attempts.
const (
	redialFirst = 5 * time.Millisecond
	redialMax   = 250 * time.Millisecond
)

var errDown = errors.New("no connection to the memory broker")

// link is the connection to the broker. After openSession, it reconnects automatically.
type link struct {
	transport *Transport
	address   string
	log       *slog.Logger

	ctx    context.Context //nolint:containedctx // ends the link's goroutines
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu             sync.Mutex
	conn           *wire.Conn    // nil while disconnected
	connClosed     chan struct{} // closed when conn has ended
	hello          wire.Frame
	sessionOpen    bool
	stopped        bool
	lastRequestID  uint64
	replyCallbacks map[uint64]func(*wire.Frame) // reply callbacks by request ID; called with nil on disconnect
	subs           map[uint32]*subscription
	lastSubID      uint32
	publishes      map[uint64]*pendingPublish
	flushed        chan struct{} // closed when no publish is pending; nil unless the method flush is waiting
	lastPublishID  uint64
	reportLink     func(pluginapi.LinkState)
	panicAt        map[string]bool // the places where the broker has asked for a panic
}

func newLink(t *Transport, address string, log *slog.Logger) *link {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	l := &link{
		transport: t, address: address, log: log,
		replyCallbacks: map[uint64]func(*wire.Frame){}, subs: map[uint32]*subscription{},
		publishes: map[uint64]*pendingPublish{},
	}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l
}

// open makes the first connection to the broker and starts the read loop.
func (l *link) open(ctx context.Context, endpoint string, generation uint64) error {
	conn, err := l.transport.dial(ctx, l.address)
	if err != nil {
		return err
	}
	l.hello = wire.Frame{Kind: wire.Hello, Text: endpoint, Num: int64(os.Getpid()), Num2: int64(generation)}
	l.mu.Lock()
	l.conn, l.connClosed = wire.NewConn(conn), make(chan struct{})
	l.mu.Unlock()
	l.wg.Go(l.run)
	return l.sendHello(ctx, endpoint, generation)
}

func (l *link) sendHello(ctx context.Context, endpoint string, generation uint64) error {
	l.hello.Text, l.hello.Num2 = endpoint, int64(generation)
	f := l.hello
	_, err := l.call(ctx, &f)
	return err
}

// openSession opens the session and enables automatic reconnects.
func (l *link) openSession(ctx context.Context, session string) error {
	f := l.hello
	f.Flag, f.Data = true, []byte(session)
	welcome, err := l.call(ctx, &f)
	if err != nil {
		return asFault(err)
	}
	l.mu.Lock()
	l.hello.Flag, l.hello.Data = true, welcome.Data
	l.sessionOpen = true
	l.mu.Unlock()
	return nil
}

func (l *link) session() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.hello.Data
}

// reachPoint reports a lifecycle point to the broker and blocks while a test pauses the
// plugin there. Without a connection, it returns nil immediately.
func (l *link) reachPoint(ctx context.Context, p memory.Point, name string) error {
	if l == nil {
		return nil
	}
	_, err := l.call(ctx, &wire.Frame{Kind: wire.ReachedPoint, Text: string(p), Name: name})
	if errors.Is(err, errDown) {
		return nil
	}
	return err
}

// call sends a request and waits for the reply. It returns the reply's fault as the
// error.
func (l *link) call(ctx context.Context, f *wire.Frame) (*wire.Frame, error) {
	reply := make(chan *wire.Frame, 1)
	if err := l.callAsync(f, func(r *wire.Frame) { reply <- r }); err != nil {
		return nil, err
	}
	select {
	case r := <-reply:
		if r == nil {
			return nil, errDown
		}
		if r.Fault != nil {
			return r, r.Fault
		}
		return r, nil
	case <-ctx.Done():
		l.cancelCall(f.Req)
		return nil, context.Cause(ctx)
	}
}

// callAsync sends a request. onReply is called once, with nil if the connection is lost
// first.
func (l *link) callAsync(f *wire.Frame, onReply func(*wire.Frame)) error {
	l.mu.Lock()
	if l.conn == nil {
		l.mu.Unlock()
		return errDown
	}
	l.lastRequestID++
	f.Req = l.lastRequestID
	l.replyCallbacks[f.Req] = onReply
	conn := l.conn
	l.mu.Unlock()
	if err := conn.Write(f); err != nil {
		l.cancelCall(f.Req)
		return fmt.Errorf("%w: %w", errDown, err)
	}
	return nil
}

func (l *link) cancelCall(req uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.replyCallbacks, req)
}

func (l *link) send(f *wire.Frame) error {
	l.mu.Lock()
	conn := l.conn
	l.mu.Unlock()
	if conn == nil {
		return errDown
	}
	return conn.Write(f)
}

// run reads frames and reconnects until the link is stopped.
func (l *link) run() {
	for {
		l.mu.Lock()
		conn := l.conn
		l.mu.Unlock()
		err := l.read(conn)
		if !l.handleDisconnect(err) {
			return
		}
		if !l.redial() {
			return
		}
	}
}

func (l *link) read(conn *wire.Conn) error {
	for {
		f, err := conn.Read()
		if err != nil {
			return err
		}
		l.handle(f)
	}
}

// handleDisconnect voids deliveries and fails pending calls and publishes. It reports
// whether to reconnect.
func (l *link) handleDisconnect(cause error) bool {
	l.mu.Lock()
	_ = l.conn.Close()
	l.conn = nil
	close(l.connClosed)
	waiting, publishes := l.replyCallbacks, l.publishes
	l.replyCallbacks, l.publishes = map[uint64]func(*wire.Frame){}, map[uint64]*pendingPublish{}
	subs := l.subscriptions()
	redial := l.sessionOpen && !l.stopped
	reportLink := l.reportLink
	l.mu.Unlock()

	for _, s := range subs {
		s.voidAfterDisconnect()
	}
	for _, onReply := range waiting {
		onReply(nil)
	}
	for _, o := range publishes {
		o.finish(pluginapi.Unknown(unavailable("publish", errDown)))
	}
	if redial && reportLink != nil {
		reportLink(pluginapi.LinkState{Reason: "memory broker: " + cause.Error()})
	}
	return redial
}

// subscriptions returns the open subscriptions. The caller holds l.mu.
func (l *link) subscriptions() []*subscription {
	subs := make([]*subscription, 0, len(l.subs))
	for _, s := range l.subs {
		subs = append(subs, s)
	}
	return subs
}

// redial reconnects with backoff and restores the session. It returns false if the link
// is stopped first.
func (l *link) redial() bool {
	for n := 0; ; n++ {
		if !backoff.Sleep(l.ctx, backoff.Delay(redialFirst, redialMax, n)) {
			return false
		}
		if conn, err := l.transport.dial(l.ctx, l.address); err == nil {
			if l.restoreSession(wire.NewConn(conn)) {
				return true
			}
			_ = conn.Close()
		}
	}
}

// restoreSession reopens the session and its subscriptions on a new connection.
func (l *link) restoreSession(conn *wire.Conn) bool {
	l.mu.Lock()
	hello := l.hello
	l.mu.Unlock()
	stop := context.AfterFunc(l.ctx, func() { _ = conn.Close() })
	defer stop()
	if err := conn.Write(&hello); err != nil {
		return false
	}
	if f, err := conn.Read(); err != nil || f.Kind != wire.Welcome {
		return false
	}
	l.mu.Lock()
	if l.stopped {
		l.mu.Unlock()
		return false
	}
	l.conn, l.connClosed = conn, make(chan struct{})
	subs, reportLink := l.subscriptions(), l.reportLink
	l.mu.Unlock()
	for _, s := range subs {
		s.reopen()
	}
	if reportLink != nil {
		reportLink(pluginapi.LinkState{Up: true})
	}
	return true
}

// stop ends the link and waits for its goroutine.
func (l *link) stop() {
	l.mu.Lock()
	l.stopped = true
	if l.conn != nil {
		_ = l.conn.Close()
	}
	l.mu.Unlock()
	l.cancel()
	l.wg.Wait()
}

func (l *link) handle(f *wire.Frame) {
	switch f.Kind {
	case wire.Reply, wire.Welcome, wire.Results:
		l.mu.Lock()
		onReply := l.replyCallbacks[f.Req]
		delete(l.replyCallbacks, f.Req)
		l.mu.Unlock()
		if onReply != nil {
			onReply(f)
		}
	case wire.Receipts:
		for i := range f.Items {
			l.mu.Lock()
			o := l.publishes[f.Items[i].ID]
			delete(l.publishes, f.Items[i].ID)
			l.mu.Unlock()
			if o != nil {
				o.finish(toReceipt(&f.Items[i]))
			}
		}
		l.wakeFlush()
	case wire.Command:
		l.runCommand(f)
	default:
		l.mu.Lock()
		s := l.subs[f.Sub]
		l.mu.Unlock()
		if s != nil {
			s.handle(f)
		}
	}
}

func toReceipt(it *wire.Item) pluginapi.Receipt {
	r := pluginapi.Receipt{Status: pluginapi.ReceiptConfirmed, Unrouted: it.Flag, Fault: it.Fault}
	switch it.Kind {
	case wire.StatusRefused:
		r.Status = pluginapi.ReceiptRefused
	case wire.StatusUnknown:
		r.Status = pluginapi.ReceiptUnknown
	}
	return r
}

func asFault(err error) *core.Fault {
	var f *core.Fault
	if errors.As(err, &f) {
		return f
	}
	return unavailable("memory broker", err)
}

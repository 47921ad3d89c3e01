// SPDX-License-Identifier: Apache-2.0

package mqtt

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/intake"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/session"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/topic"
)

const (
	// maxRequests matches the host's limit on pending requests.
	maxRequests = 1024
	// replyRoot is the prefix of reply topics, unless the broker names one.
	replyRoot     = "longshore/replies"
	repliesAtOnce = 256
	replyBytes    = 1 << 20
)

// requests matches replies to pending requests.
type requests struct {
	conn    *conn
	closing context.Context // canceled when the endpoint closes
	cancel  context.CancelFunc

	turn     chan struct{} // a lock with a cancelable wait, held by the methods open and close
	route    *session.Route
	topic    string // the reply topic; empty until the first request
	idPrefix string
	receiver *intake.Receiver
	reading  sync.WaitGroup

	lastID atomic.Uint64

	mu      sync.Mutex
	waiting map[string]*waiter // the pending requests, by correlation id
	over    *core.Fault        // the fault for all further requests; nil while they are possible
}

func newRequests(c *conn) *requests {
	r := &requests{conn: c, turn: make(chan struct{}, 1), waiting: make(map[string]*waiter)}
	r.closing, r.cancel = context.WithCancel(context.Background())
	r.turn <- struct{}{}
	return r
}

// open subscribes to the reply topic on first use.
func (r *requests) open(ctx context.Context) *core.Fault {
	select {
	case <-r.turn:
	case <-ctx.Done():
		return contextFault(ctx)
	}
	defer func() { r.turn <- struct{}{} }()
	if f := r.ended(); f != nil || r.topic != "" {
		return f
	}
	c := r.conn
	name := replyTopic(c.main.ResponseInformation(), c.endpoint.id)
	if c.reads(name) {
		return fault.Permanent(core.FaultConflict, "the reply topic %s already has a subscription; remove it, or set its connection option", shown(name))
	}
	if r.route == nil {
		r.route = c.main.Route(session.Filter{Name: name, QoS: 1, RetainHandling: session.RetainNever})
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.closing, cancel)()
	receiver, _, err := r.route.Subscribe(ctx)
	if err != nil {
		return faultOf("subscribe to the reply topic", err)
	}
	var random [8]byte
	_, _ = rand.Read(random[:]) // never fails
	r.topic, r.idPrefix, r.receiver = name, hex.EncodeToString(random[:])+"-", receiver
	r.reading.Go(r.read)
	return nil
}

func (c *conn) reads(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.main.routes[name] != nil
}

// replyTopic derives the reply topic from the client id, so that a persistent session does not accumulate
// subscriptions. If characters in the id must be replaced, a hash is added to keep the topic unique.
func replyTopic(root, clientID string) string {
	if root == "" || topic.CheckTopic(root) != nil {
		root = replyRoot
	}
	level := strings.Map(func(c rune) rune {
		if strings.ContainsRune("/+#", c) || topic.Unfit(string(c)) != "" {
			return '_'
		}
		return c
	}, clientID)
	if level != clientID {
		level = fmt.Sprintf("%s-%08x", level, topic.Identifier(clientID))
	}
	return strings.TrimSuffix(root, "/") + "/" + level
}

// enter registers a request and adds its reply headers.
func (r *requests) enter(m *core.Message) (*waiter, *core.Fault) {
	w := &waiter{receipt: make(chan pluginapi.Receipt, 1), reply: make(chan core.Message, 1), ended: make(chan *core.Fault, 1)}
	if id, ok := m.Headers.Get(headerCorrelation); ok && len(id) > 0 {
		w.id = string(id)
	} else {
		w.id = fmt.Sprintf("%s%016x", r.idPrefix, r.lastID.Add(1))
		m.Headers = append(m.Headers.Without(headerCorrelation), core.Header{Name: headerCorrelation, Value: []byte(w.id)})
	}
	m.Headers = append(m.Headers, core.Header{Name: headerReplyTo, Value: []byte(r.topic)})
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.over != nil:
		return nil, r.over
	case len(r.waiting) >= maxRequests:
		return nil, fault.Transient(core.FaultExhausted, "send fewer requests at a time", "%d requests are pending", len(r.waiting))
	case r.waiting[w.id] != nil:
		return nil, fault.Permanent(core.FaultConflict, "a request with the %s %.80q is already pending; use a unique id", headerCorrelation, w.id)
	}
	r.waiting[w.id] = w
	return w, nil
}

func (r *requests) leave(w *waiter) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.waiting[w.id] == w {
		delete(r.waiting, w.id)
	}
}

func (r *requests) ended() *core.Fault {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.over
}

// end fails all pending and future requests.
func (r *requests) end(why *core.Fault) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.over != nil {
		return
	}
	r.over = why
	for _, w := range r.waiting {
		w.ended <- why
	}
	clear(r.waiting)
}

func (r *requests) close() {
	r.end(fault.Permanent(core.FaultClosed, "the endpoint is closed"))
	r.cancel()
	<-r.turn
	defer func() { r.turn <- struct{}{} }()
	r.reading.Wait()
	if r.receiver != nil {
		r.receiver.StopIntake()
		r.receiver.Close()
	}
}

func (r *requests) read() {
	for {
		b, err := r.receiver.Receive(r.closing, pluginapi.Room{Messages: repliesAtOnce, Bytes: replyBytes})
		r.take(b.Deliveries)
		if err != nil {
			if r.closing.Err() == nil {
				r.end(faultOf("receive replies", err))
			}
			return
		}
	}
}

// take passes replies to their pending requests, and acks them.
func (r *requests) take(ds []pluginapi.Delivery) {
	var verdicts []pluginapi.Verdict
	var released []any
	for i := range ds {
		d := &ds[i]
		if !r.deliver(d) {
			r.conn.endpoint.log.Debug("reply skipped: no pending request", "topic", d.Message.Name)
		}
		if d.Profile == intake.ProfileAcks {
			verdicts = append(verdicts, pluginapi.Verdict{Handle: d.Handle, Kind: core.VerdictAck})
		} else {
			released = append(released, d.Handle)
		}
	}
	if len(verdicts) > 0 {
		r.receiver.Settle(r.closing, verdicts)
	}
	if len(released) > 0 {
		r.receiver.Release(released)
	}
}

// deliver passes a reply to its request. It reports false for a late or duplicate reply.
func (r *requests) deliver(d *pluginapi.Delivery) bool {
	id, _ := d.Message.Headers.Get(headerCorrelation)
	r.mu.Lock()
	w := r.waiting[string(id)]
	delete(r.waiting, string(id))
	r.mu.Unlock()
	if w == nil {
		return false
	}
	if d.Undecodable != nil {
		w.ended <- fault.Permanent(core.FaultInvalid, "cannot decode the reply: %s", d.Undecodable.Message)
		return true
	}
	w.reply <- d.Message.Clone()
	return true
}

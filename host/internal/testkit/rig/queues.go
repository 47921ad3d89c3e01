// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// Queues is an in-process transport whose messages survive plugin restarts.
// A subscription name that ends in "#" matches every name with that prefix.
type Queues struct {
	Mu    sync.Mutex
	named map[string]*Queue
	conns int // open connections
	added int // messages

	// These fields control the transport's behaviour. Set them before the host runs.
	Name         string // the transport's name; "queues" by default
	EventPrefix  *string
	LinkStates   bool
	Source       core.Capabilities
	Profiles     func(name string) []core.Capabilities // if nil, the profile is Source, with the name as its address
	Publishing   core.Publishing
	Targets      func(t pluginapi.Target) *pluginapi.TargetReport // a nil function or result selects the default report
	Settings     pluginapi.Schema
	Options      pluginapi.Schema
	Messages     pluginapi.Schema
	Configured   func(s pluginapi.Settings) error
	Refuses      func(r pluginapi.Registration) bool // makes Inspect reject a registration
	Connected    func(ctx context.Context, resume []byte) error
	Subscribed   func(ctx context.Context, r pluginapi.Registration) error
	Narrowed     func(name string) []core.Capabilities
	Published    func(m pluginapi.Outgoing) *pluginapi.Receipt // a nil function or result accepts the message
	Delivered    func(m core.Message)                          // called for each delivery
	Settled      func(m core.Message, v pluginapi.Verdict)     // called for each verdict
	SilentUntil  map[string]time.Time                          // withholds a destination's receipts until this time
	NeverRestart bool
	Group        string                              // see pluginapi.RegistrationReport
	SharedQueue  bool                                // see pluginapi.RegistrationReport
	Drains       bool                                // a shutdown delivers the queued messages; see pluginapi.Drainer
	Latency      time.Duration                       // delays each receipt
	Reports      []byte                              // resume data that each connection reports
	Listens      func() []string                     // returns the connection's listen addresses; may be nil
	WrapConn     func(pluginapi.Conn) pluginapi.Conn // changes the behaviour of each connection
}

// Queue is one queue.
type Queue struct {
	Ready    []*Item
	out      map[*Item]bool // delivered but not yet settled
	verdicts []string       // verdict and payload, such as "ack one"
	took     []core.Message // every message published to this queue
	ended    bool           // Receive returns io.EOF once the queue is empty
	fault    error          // returned by the next Receive
	Strange  []pluginapi.Report
	received int         // number of deliveries
	readers  int         // number of Subscribe calls
	replays  bool        // report CaughtUp when the queue is empty
	Subs     []*QueueSub // open subscriptions
	wake     chan struct{}
}

// Item is one message in a queue.
type Item struct {
	M      core.Message
	carry  []byte
	Count  uint32
	number int // the message's place in the order of publishes
}

// KindA describes the most common kind of source, with individual acks and no delivery count.
var KindA = core.Capabilities{
	Ack: core.AckSingle, Requeue: core.RequeueNow, Reject: core.RejectDrops,
	Unsettled: core.UnsettledOnDisconnect, Address: "own",
}

// Queue returns the named queue, creating it if needed. The caller must hold q.Mu.
func (q *Queues) Queue(name string) *Queue {
	x := q.named[name]
	if x == nil {
		x = &Queue{out: make(map[*Item]bool), wake: make(chan struct{})}
		q.named[name] = x
	}
	return x
}

// wakeReaders wakes the Receive calls that wait on the queue. The caller must hold Queues.Mu.
func (x *Queue) wakeReaders() {
	close(x.wake)
	x.wake = make(chan struct{})
}

// Put publishes one message for each payload.
func (q *Queues) Put(name string, payloads ...string) {
	for _, p := range payloads {
		q.Take(core.Message{Name: name, Payload: []byte(p)}, nil)
	}
}

// Take adds a message to every queue that matches its name.
func (q *Queues) Take(m core.Message, carry []byte) {
	q.Mu.Lock()
	defer q.Mu.Unlock()
	q.add(m, carry)
}

// add implements Take. The caller must hold q.Mu.
func (q *Queues) add(m core.Message, carry []byte) {
	m = m.Clone()
	q.added++
	exact := q.Queue(m.Name)
	exact.took = append(exact.took, m)
	for name, x := range q.named {
		if matches(name, m.Name) {
			x.Ready = append(x.Ready, &Item{M: m, carry: slices.Clone(carry), number: q.added})
			x.wakeReaders()
		}
	}
}

// End makes a queue's subscription end once the queue is empty.
func (q *Queues) End(name string) {
	q.Mu.Lock()
	defer q.Mu.Unlock()
	q.Queue(name).ended = true
	q.Queue(name).wakeReaders()
}

// Fail ends the queue's subscription with an error.
func (q *Queues) Fail(name string, err error) {
	q.Mu.Lock()
	defer q.Mu.Unlock()
	q.Queue(name).fault = err
	q.Queue(name).wakeReaders()
}

// Subscriptions returns how often a queue was subscribed to.
func (q *Queues) Subscriptions(name string) int {
	q.Mu.Lock()
	defer q.Mu.Unlock()
	return q.Queue(name).readers
}

// Replay makes an empty queue report that it is caught up.
func (q *Queues) Replay(name string) {
	q.Mu.Lock()
	defer q.Mu.Unlock()
	q.Queue(name).replays = true
	q.Queue(name).wakeReaders()
}

// Verdicts returns the verdicts on a queue's deliveries so far, such as "ack one", sorted.
func (q *Queues) Verdicts(name string) []string {
	q.Mu.Lock()
	defer q.Mu.Unlock()
	vs := slices.Clone(q.Queue(name).verdicts)
	slices.Sort(vs)
	return vs
}

// Took returns the messages published to a name so far.
func (q *Queues) Took(name string) []core.Message {
	q.Mu.Lock()
	defer q.Mu.Unlock()
	return slices.Clone(q.Queue(name).took)
}

// Texts returns the payloads published to a name, in order.
func (q *Queues) Texts(name string) (texts []string) {
	for _, m := range q.Took(name) {
		texts = append(texts, string(m.Payload))
	}
	return texts
}

// Left returns the payloads of a queue's undelivered and unsettled messages, sorted.
func (q *Queues) Left(name string) []string {
	q.Mu.Lock()
	defer q.Mu.Unlock()
	x := q.Queue(name)
	var out []string
	for _, i := range x.Ready {
		out = append(out, string(i.M.Payload))
	}
	for i := range x.out {
		out = append(out, string(i.M.Payload))
	}
	slices.Sort(out)
	return out
}

// Open returns the number of open connections.
func (q *Queues) Open() int {
	q.Mu.Lock()
	defer q.Mu.Unlock()
	return q.conns
}

func (q *Queues) Describe() pluginapi.Spec {
	return pluginapi.Spec{
		Name: q.Name, Version: "test", Settings: q.Settings, Subscription: q.Options, Publish: q.Messages,
		NeverRestart: q.NeverRestart, Publishing: q.Publishing, Ceilings: []core.Capabilities{q.Source},
		OriginFormat: "number {text}", CloudEventsPrefix: q.EventPrefix, LinkStates: q.LinkStates,
	}
}

func (q *Queues) Configure(s pluginapi.Settings) (pluginapi.Endpoint, error) {
	if q.Configured != nil {
		if err := q.Configured(s); err != nil {
			return nil, err
		}
	}
	return q, nil
}

func (q *Queues) Inspect(u pluginapi.Usage) pluginapi.Inspection {
	var in pluginapi.Inspection
	for _, r := range u.Registrations {
		if q.Refuses != nil && q.Refuses(r) {
			in.Registrations = append(in.Registrations, pluginapi.RegistrationReport{
				Findings: []pluginapi.Finding{{Option: "name", Message: "is reserved", Fix: "use another"}},
			})
			continue
		}
		in.Registrations = append(in.Registrations, pluginapi.RegistrationReport{Profiles: q.profilesOf(r.Name), Group: q.Group, SharedQueue: q.SharedQueue})
	}
	for _, t := range u.Destinations {
		if q.Targets != nil {
			if report := q.Targets(t); report != nil {
				in.Destinations = append(in.Destinations, *report)
				continue
			}
		}
		report := pluginapi.TargetReport{Publishing: q.Publishing}
		for _, r := range u.Registrations {
			if matches(r.Name, t.Name) {
				report.ReturnsTo = append(report.ReturnsTo, r.ID)
				if r.Name == t.Name {
					report.Exactly = append(report.Exactly, r.ID)
				}
			}
		}
		in.Destinations = append(in.Destinations, report)
	}
	return in
}

func (q *Queues) profilesOf(name string) []core.Capabilities {
	if q.Profiles != nil {
		return q.Profiles(name)
	}
	c := q.Source
	if c.Address != "" {
		c.Address = name
	}
	return []core.Capabilities{c}
}

func (q *Queues) Connect(ctx context.Context, resume []byte) (pluginapi.Conn, error) {
	if q.Connected != nil {
		if err := q.Connected(ctx, resume); err != nil {
			return nil, err
		}
	}
	q.Mu.Lock()
	defer q.Mu.Unlock()
	q.conns++
	if q.WrapConn != nil {
		return q.WrapConn(&QueueConn{Q: q}), nil
	}
	return &QueueConn{Q: q}, nil
}

// QueueConn is one connection.
type QueueConn struct {
	Q     *Queues
	mu    sync.Mutex
	subs  []*QueueSub
	close sync.Once
}

func (c *QueueConn) Addresses() []string {
	if c.Q.Listens == nil {
		return nil
	}
	return c.Q.Listens()
}

func (c *QueueConn) Subscribe(ctx context.Context, r pluginapi.Registration) (pluginapi.Subscription, error) {
	if c.Q.Subscribed != nil {
		if err := c.Q.Subscribed(ctx, r); err != nil {
			return nil, err
		}
	}
	c.Q.Mu.Lock()
	defer c.Q.Mu.Unlock()
	c.Q.Queue(r.Name).readers++
	s := &QueueSub{q: c.Q, name: r.Name, x: c.Q.Queue(r.Name), Mine: make(map[*Item]bool)}
	s.x.Subs = append(s.x.Subs, s)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.subs = append(c.subs, s)
	if c.Q.Drains {
		return drainingSub{s}, nil
	}
	return s, nil
}

func (c *QueueConn) Publish(_ context.Context, msgs []pluginapi.Outgoing, done func(int, pluginapi.Receipt)) {
	if c.Q.Latency > 0 {
		report := done
		done = func(i int, r pluginapi.Receipt) { time.AfterFunc(c.Q.Latency, func() { report(i, r) }) }
	}
	for i, m := range msgs {
		if c.Q.Published != nil {
			if r := c.Q.Published(m); r != nil {
				done(i, *r)
				continue
			}
		}
		confirm := func() { done(i, pluginapi.Receipt{Status: pluginapi.ReceiptConfirmed}) }
		if wait := time.Until(c.Q.SilentUntil[m.Message.Name]); wait > 0 {
			report := confirm
			confirm = func() { time.AfterFunc(wait, report) }
		}
		if !c.Q.publish(m.Message, m.Carry, confirm) {
			confirm()
		}
	}
}

// Close requeues the connection's unsettled messages.
func (c *QueueConn) Close(context.Context) ([]byte, error) {
	c.close.Do(func() {
		c.Q.Mu.Lock()
		defer c.Q.Mu.Unlock()
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, s := range c.subs {
			s.x.Subs = slices.DeleteFunc(s.x.Subs, func(o *QueueSub) bool { return o == s })
			for i := range s.Mine {
				delete(s.x.out, i)
				s.x.Ready = append(s.x.Ready, i)
			}
			slices.SortFunc(s.x.Ready, func(a, b *Item) int { return a.number - b.number })
			clear(s.Mine)
			s.x.wakeReaders()
		}
		c.Q.conns--
	})
	return nil, nil
}

// ReportResume reports Queues.Reports once, if it is set.
func (c *QueueConn) ReportResume(keep func([]byte)) {
	if c.Q.Reports != nil {
		keep(c.Q.Reports)
	}
}

func NewQueues() *Queues {
	return &Queues{
		named: make(map[string]*Queue), Name: "queues", Source: KindA,
		Publishing: core.Publishing{
			Confirms: core.ConfirmStored, Retains: core.RetainTransport, Headers: core.HeadersNativeBytes, Repeats: true,
		},
	}
}

// matches reports whether a subscription receives the messages published to name.
func matches(subscription, name string) bool {
	if prefix, ok := strings.CutSuffix(subscription, "#"); ok {
		return strings.HasPrefix(name, prefix)
	}
	return subscription == name
}

// Counting returns queues that count deliveries.
func Counting() *Queues {
	q := NewQueues()
	q.Source.Counts = core.CountNative
	return q
}

// SPDX-License-Identifier: Apache-2.0

// Package outbox is the publishing half of an MQTT session. It sends messages in
// order, resends them after a reconnect, and gives each exactly one receipt.
//
// Unexported methods expect the mutex to be held, unless they lock it themselves.
package outbox

import (
	"log/slog"
	"sync"
	"time"

	"github.com/eclipse/paho.golang/packets"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/carry"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/message"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

// Limits on unconfirmed messages, well above the host's own window.
const (
	maxMessages = 1 << 14
	maxBytes    = 128 << 20
)

const (
	defaultWindow = 1024
	// defaultWait is the default for Config.Wait. It outlasts a broker restart, but ends before the host
	// stops retrying a copy.
	defaultWait = 20 * time.Second
)

// MaxID is the highest packet identifier for queued publishes.
const MaxID = 0xFEFF

// Config configures an [Outbox]. All fields are optional.
type Config struct {
	// Window limits the unconfirmed QoS 1 and 2 messages.
	Window int
	// FirstID is the lowest packet identifier to use.
	FirstID int
	// MaxPacket limits the packet size.
	MaxPacket int
	// Wait is how long an unsent message waits for a connection.
	Wait time.Duration
	// Returns reports whether the broker will redeliver a message. If so, the outbox refuses that
	// message's retry copy. Returns is called with the mutex held.
	Returns func(*carry.Carry) bool
	Log     *slog.Logger
	Lost    *pluginapi.LossCounter
	// Birth is published first on every link, at QoS 1. Its Done callback is called each time that fails.
	Birth *Post
}

// Link is one connection. See client.Link for its methods. Call [Outbox.Flush] whenever the result
// of Written changes.
type Link interface {
	Publish(p *packets.Publish) (mark uint64, ok bool)
	Ack(packet.Ack) bool
	Flush()
	Written() uint64
	Waiting() int
}

// Server holds the relevant parts of CONNACK.
type Server struct {
	Present        bool // the session was resumed
	ReceiveMaximum int  // 0 means 65535
	MaximumQoS     byte
	NoRetain       bool
	MaxPacket      int // 0 means unlimited
}

// Post is a message to publish.
type Post struct {
	// Message must have passed message.Check, and must not change until Done.
	Message     core.Message
	QoS         byte
	Retain      bool
	ContentType string      // overrides the content-type header
	Deadline    int64       // expiry in Unix milliseconds, or 0
	Copy        bool        // a retry copy or dead letter
	Carry       carry.Carry // describes the original delivery; valid if Carried is true
	Carried     bool
	// DropIfExpired makes the outbox confirm an expired message without sending it. Retry copies always work this way.
	DropIfExpired bool
	// Done is called once, with the field I and the receipt. The outbox's mutex is not held during the call.
	Done func(i int, r pluginapi.Receipt)
	I    int
}

// Outbox holds the unconfirmed messages. It is safe for concurrent use.
type Outbox struct {
	c Config

	mu        sync.Mutex
	link      Link // the current link; nil while disconnected
	broken    bool // the current link has ended, but Down has not been called yet
	unflushed bool
	server    Server
	quota     int  // the maximum number of QoS 1 and 2 messages in flight
	inflight  int  // the number of unconfirmed QoS 1 and 2 messages on the current link
	begun     bool // at least one connection has been made
	strays    int  // the number of unexpected PUBRECs on the current link
	releasing bool // PUBRELs for an earlier process's QoS 2 messages were sent on this link
	birth     birth
	// refusedWith holds the distinct reason codes with which the broker has refused messages on this link.
	refusedWith []byte

	queue     list     // messages that await PUBACK or PUBREC
	next      *entry   // the first queued message that has not been passed to the link
	released  list     // messages that have their PUBREC and await PUBCOMP
	unwritten []*entry // QoS 0 messages that are still in the link's buffer
	count     int
	bytes     int64
	ids       ids

	answers []answer // receipts to deliver after unlocking
	giving  int      // the number of goroutines that are delivering receipts

	since   time.Time // when the last link ended
	timer   *time.Timer
	alarm   uint64 // the current timer's number; Outbox.ring ignores timers with another number
	timers  sync.WaitGroup
	closed  bool
	failed  *core.Fault
	suspect suspect
	idle    chan struct{}
	expired notice
}

// New returns a disconnected outbox.
func New(c Config) *Outbox {
	if c.Window <= 0 {
		c.Window = defaultWindow
	}
	c.Window = min(c.Window, MaxID)
	if c.MaxPacket <= 0 {
		c.MaxPacket = packet.MaxSize
	}
	if c.Wait <= 0 {
		c.Wait = defaultWait
	}
	if c.Returns == nil {
		c.Returns = func(*carry.Carry) bool { return false }
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	o := &Outbox{c: c, since: time.Now()}
	o.ids.init(c.Window, min(max(c.FirstID, 1), MaxID+1-c.Window))
	return o
}

// Add queues a message for the next Flush. If it returns a fault, Done is not called.
func (o *Outbox) Add(p *Post) *core.Fault {
	publish := message.Encode(&p.Message, p.ContentType)
	publish.QoS, publish.Retain = p.QoS, p.Retain
	if p.Deadline != 0 {
		publish.Properties.MessageExpiry = new(uint32) // the value is filled in when the message is sent
	}
	size := message.Size(publish)
	if size > o.c.MaxPacket {
		return tooLarge(p.Message.Name, size, o.c.MaxPacket, "max_packet_size")
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if f := o.refuses(p, size); f != nil {
		return f
	}
	e := &entry{post: *p, packet: publish, size: size}
	if o.link == nil {
		e.since = time.Now()
		o.arm(e.since.Add(o.c.Wait))
	}
	o.queue.push(e)
	if o.next == nil {
		o.next = e
	}
	o.count++
	o.bytes += int64(size)
	return nil
}

func (o *Outbox) refuses(p *Post, size int) *core.Fault {
	name := p.Message.Name
	switch {
	case o.failed != nil:
		return o.because(p, o.failed)
	case o.closed:
		return fault.Closed(fault.PublishTo(name))
	case o.count >= maxMessages || o.bytes+int64(size) > maxBytes && o.count > 0:
		return fault.Transient(core.FaultExhausted, "publish fewer at a time", "%s: %d messages have no receipt yet", fault.PublishTo(name), o.count)
	case o.link != nil && p.Carried && o.c.Returns(&p.Carry):
		return returning(name)
	}
	if until := o.suspect.blockedUntil(p); !until.IsZero() {
		return disconnectFault(name, until)
	}
	return nil
}

// Flush sends as many messages as fit, and delivers the receipts that are due.
func (o *Outbox) Flush() {
	o.mu.Lock()
	if o.link != nil {
		o.confirmWritten(o.link.Written())
	}
	o.pump()
	o.unlock()
}

// unlock flushes the link, releases the mutex and delivers receipts.
func (o *Outbox) unlock() {
	for o.unflushed {
		o.unflushed = false
		l := o.link
		o.mu.Unlock()
		l.Flush()
		o.mu.Lock()
		if o.link == l {
			o.confirmWritten(l.Written())
			o.pump()
		}
	}
	if len(o.answers) == 0 && !o.expired.due() {
		o.rest()
		o.mu.Unlock()
		return
	}
	o.give()
}

// give delivers receipts and releases the mutex.
func (o *Outbox) give() {
	answers := o.answers
	o.answers = nil
	expired := o.expired.take(false)
	o.giving++
	o.mu.Unlock()
	for i := range answers {
		answers[i].give()
	}
	o.logExpired(expired)
	o.mu.Lock()
	o.giving--
	o.rest()
	o.mu.Unlock()
}

// rest wakes Close once all receipts are delivered.
func (o *Outbox) rest() {
	if o.idle != nil && o.count == 0 && o.giving == 0 && len(o.answers) == 0 {
		close(o.idle)
		o.idle = nil
	}
}

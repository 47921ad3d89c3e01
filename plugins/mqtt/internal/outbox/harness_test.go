// SPDX-License-Identifier: Apache-2.0

package outbox

import (
	"bytes"
	"fmt"
	"strconv"
	"sync"
	"testing"

	"github.com/eclipse/paho.golang/packets"
	"pgregory.net/rapid"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// wire is a fake Link. The test controls how many of its buffered bytes count as written.
type wire struct {
	mu      sync.Mutex
	all     []byte
	written int
	dead    bool
	stuck   bool // if true, Flush writes nothing, as on a stalled connection
}

func (w *wire) Publish(p *packets.Publish) (uint64, bool) { return w.send(p) }

func (w *wire) Ack(a packet.Ack) bool {
	_, ok := w.send(a.Packet())
	return ok
}

func (w *wire) send(p packets.Packet) (uint64, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.dead {
		return 0, false
	}
	b := bytes.NewBuffer(w.all)
	p.WriteTo(b)
	w.all = b.Bytes()
	return uint64(len(w.all)), true
}

func (w *wire) Flush() {
	if !w.stuck {
		w.write(1 << 30)
	}
}

func (w *wire) Written() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return uint64(w.written)
}

func (w *wire) Waiting() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.all) - w.written
}

// write marks up to n more bytes as written.
func (w *wire) write(n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.written = min(len(w.all), w.written+n)
}

// frame is one packet that a server has read.
type frame struct {
	typ   byte
	pub   *packets.Publish
	ack   packet.Ack
	topic string
}

// frames decodes the complete packets in b, and returns their total size.
func frames(b []byte) (all []frame, n int) {
	for r := bytes.NewReader(b); ; n = len(b) - r.Len() {
		p, err := packets.ReadPacket(r)
		if err != nil {
			return all, n
		}
		f := frame{typ: p.Type, ack: packet.AckOf(p.Content)}
		if pub, ok := p.Content.(*packets.Publish); ok {
			f.pub, f.topic = pub, pub.Topic
		}
		all = append(all, f)
	}
}

// String formats the packet for comparisons, such as "PUBLISH q1 #3 dup jobs/0".
func (f frame) String() string {
	if f.typ != packets.PUBLISH {
		s := fmt.Sprintf("%s #%d", packet.Name(f.typ), f.ack.ID)
		if f.ack.Code != 0 {
			s += fmt.Sprintf(" 0x%02X", f.ack.Code)
		}
		return s
	}
	s := fmt.Sprintf("PUBLISH q%d", f.pub.QoS)
	if f.pub.QoS > 0 {
		s += fmt.Sprintf(" #%d", f.pub.PacketID)
	}
	if f.pub.Duplicate {
		s += " dup"
	}
	return s + " " + f.topic
}

// rig is an outbox under test, with its current link and the receipts so far.
type rig struct {
	rapid.TB
	o    *Outbox
	w    *wire
	read int
	mu   sync.Mutex
	got  map[int][]pluginapi.Receipt
	n    int
}

func newRig(tb rapid.TB, c Config) *rig {
	return &rig{TB: tb, o: New(c), got: make(map[int][]pluginapi.Receipt)}
}

func (r *rig) done(i int, x pluginapi.Receipt) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.got[i] = append(r.got[i], x)
}

// add publishes the next message, numbered n, to the topic "t/n". It returns n.
func (r *rig) add(qos byte, change ...func(*Post)) int {
	r.Helper()
	i := r.n
	r.n++
	p := Post{Message: core.Message{Name: "t/" + strconv.Itoa(i), Payload: []byte("x")}, QoS: qos, Done: r.done, I: i}
	for _, f := range change {
		f(&p)
	}
	if f := r.o.Add(&p); f != nil {
		r.done(i, pluginapi.Refused(f))
	}
	r.o.Flush()
	return i
}

// up opens a new connection. s holds the server's CONNACK values.
func (r *rig) up(s Server) {
	r.w, r.read = &wire{}, 0
	if s.MaximumQoS == 0 {
		s.MaximumQoS = 2
	}
	r.o.Up(r.w, s)
}

func (r *rig) down() { r.endAs(EndByServer) }

func (r *rig) endAs(end End) { r.disconnect(end, packet.CodeSuccess) }

// disconnect ends the connection with a DISCONNECT that has the given reason code.
func (r *rig) disconnect(end End, code byte) {
	r.w.mu.Lock()
	r.w.dead = true
	r.w.mu.Unlock()
	r.o.Down(r.w, end, code)
}

// sent returns the packets written since the last call, one per line.
func (r *rig) sent() string {
	r.Helper()
	r.w.mu.Lock()
	b := r.w.all[r.read:r.w.written]
	r.w.mu.Unlock()
	all, n := frames(b)
	r.read += n
	s := ""
	for _, f := range all {
		s += f.String() + "\n"
	}
	return s
}

func (r *rig) ack(typ byte, id uint16, code byte) {
	r.Helper()
	if err := r.o.Ack(r.w, &packet.Ack{Type: typ, ID: id, Code: code}); err != nil {
		r.Fatal(err)
	}
	r.o.Flush()
}

// receipt returns the only receipt of message i, or the zero value if it has none.
func (r *rig) receipt(i int) pluginapi.Receipt {
	r.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	switch len(r.got[i]) {
	case 0:
		return pluginapi.Receipt{}
	case 1:
		return r.got[i][0]
	}
	r.Fatalf("message %d has receipts %v", i, r.got[i])
	return pluginapi.Receipt{}
}

// want checks the status of message i's receipt. A status of 0 means no receipt yet.
func (r *rig) want(i int, s pluginapi.ReceiptStatus) pluginapi.Receipt {
	r.Helper()
	x := r.receipt(i)
	if x.Status != s {
		r.Fatalf("message %d: receipt %d (%v), want %d", i, x.Status, x.Fault, s)
	}
	return x
}

func (r *rig) wantSent(want string) {
	r.Helper()
	if got := r.sent(); got != want {
		r.Fatalf("sent\n%swant\n%s", got, want)
	}
}

// SPDX-License-Identifier: Apache-2.0

//go:build integration

package intake_test

import (
	"fmt"
	"testing"

	"github.com/go-zeromq/zmq4"
	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/interop/zmqtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/internal/intake"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

func (b *fixture) address() string { return "tcp://" + b.ln.Addr().String() }

func TestMalformedMessagesAreDeliveredAsUndecodable(t *testing.T) {
	b := listen(t, zmq4.Pull, intake.Options{}, nil)
	zmqtest.Python(t, `
s = ctx.socket(zmq.PUSH)
s.connect(arg[0])
for m in ([b"one"], [b"jobs", b"a: 1", b"five", b"4", b"5"], [b""], [b"jobs", b"a: 1\nno colon", b"p1"],
          [b"jobs", b"a: \xff", b"p2"], [b"j\xffobs", b"", b"p3"], [b"jobs", b"", b"good"]):
    s.send_multipart(m)
hear()
`, b.address())
	var got []string
	for len(got) < 7 {
		batch := b.receive(unlimited)
		for i := range batch.Deliveries {
			d := &batch.Deliveries[i]
			line := fmt.Sprintf("%s %v %s", d.Message.Name, d.Message.Headers, d.Message.Payload)
			if d.Undecodable != nil {
				line += " " + d.Undecodable.Code.String()
			}
			got = append(got, line)
		}
	}
	want := []string{
		` [] one invalid`, ` [] ["am9icw==","YTogMQ==","Zml2ZQ==","NA==","NQ=="] invalid`, ` []  invalid`,
		`jobs [] ["am9icw==","YTogMQpubyBjb2xvbg==","cDE="] invalid`, `jobs [] ["am9icw==","YTog/w==","cDI="] invalid`,
		"j\uFFFDobs" + ` [] ["av9vYnM=","","cDM="] invalid`, `jobs [] good`,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
	if c := b.in.Counters(); c.Undecodable != 6 || c.Messages != 7 {
		t.Errorf("counted %+v, want 6 of 7 undecodable", c)
	}
}

func TestDelimiterFrameOfREQIsStripped(t *testing.T) {
	b := listen(t, zmq4.Router, intake.Options{Source: intake.Source{ReplyTo: true}}, nil)
	zmqtest.Python(t, `
s = ctx.socket(zmq.REQ)
s.setsockopt(zmq.IDENTITY, b"me")
s.connect(arg[0])
s.send_multipart([b"sum", b"a: 1", b"m1"])
hear()
`, b.address())
	got := b.receive(unlimited).Deliveries[0]
	want := core.Message{Name: "sum", Payload: []byte("m1"), Headers: core.Headers{
		{Name: "reply-to", Value: []byte("zmq-reply:6d65")}, {Name: "a", Value: []byte("1")},
	}}
	if diff := cmp.Diff(want, got.Message); diff != "" || got.Undecodable != nil {
		t.Error(diff, got.Undecodable)
	}
}

// The intake sends its prefix to each publisher. If a publisher ignores it, the intake filters the messages itself.
func TestOnlyThePrefixIsRead(t *testing.T) {
	b := listen(t, zmq4.Sub, intake.Options{Source: intake.Source{Subscribe: true, Prefix: "events"}}, nil)
	filters := zmqtest.Python(t, `
s = ctx.socket(zmq.XPUB)
s.connect(arg[0])
say(s.recv())
for name in ("other", "events", "event", "events.eu"):
    s.send_multipart([name.encode(), b"", b"f " + name.encode()])
hear()
`, b.address())
	filters.Expect(`b'\x01events'`)
	if got, want := b.texts(2, unlimited), []string{"f events", "f events.eu"}; !cmp.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	all := b.dial(zmq4.Pub, "")
	var f zmtp.Frames
	all.next(&f)
	if prefix, on, ok := zmtp.ParseSubscription(&f); string(prefix) != "events" || !on || !ok {
		t.Errorf("the peer received %q, want a subscription to events", f.List)
	}
	all.write(append(frames("other", "", "m1"), frames("events.us", "", "m2")...))
	if got := b.texts(1, unlimited); got[0] != "m2" {
		t.Errorf("got %q, want m2", got)
	}
	if c := b.in.Counters(); c.Filtered != 1 || c.Messages != 3 {
		t.Errorf("counters = %+v, want 3 messages and 1 filtered", c)
	}
}

// pinging is a libzmq sender with heartbeats. It prints "disconnected" if its connection drops.
const pinging = `
s = ctx.socket(zmq.PUSH)
s.setsockopt(zmq.HEARTBEAT_IVL, 500)
s.setsockopt(zmq.HEARTBEAT_TIMEOUT, 2500)
s.setsockopt(zmq.HEARTBEAT_TTL, 2500)
m = s.get_monitor_socket()
def watch():
    from zmq.utils.monitor import recv_monitor_message
    while True:
        e = recv_monitor_message(m)["event"]
        if e == zmq.EVENT_DISCONNECTED:
            say("disconnected")
threading.Thread(target=watch, daemon=True).start()
s.connect(arg[0])
while True:
    line = hear()
    if line == "idle":
        time.sleep(3.1)
        say("idled")
    else:
        for n in range(int(line)):
            s.send_multipart([b"jobs", b"", b"p %d" % n])
        say("sent")
`

// idle makes the peer pause for longer than its heartbeat timeout, and checks that nothing is delivered.
func (b *fixture) idle(p *zmqtest.Peer) {
	b.t.Helper()
	p.Say("idle")
	for {
		b.expectNothing(unlimited) // PINGs are not delivered as messages
		if line, ok := p.TryLine(); ok {
			if line != "idled" {
				b.t.Fatalf("the peer printed %q, want idled", line)
			}
			return
		}
	}
}

// While the host has no credit, the peer's PINGs wait behind unread messages. The connection must stay up.
func TestHeartbeatingPeerStaysConnectedWithoutCredit(t *testing.T) {
	t.Parallel()
	b := listen(t, zmq4.Pull, intake.Options{}, nil)
	p := zmqtest.Python(t, pinging, b.address())
	p.Say("1")
	p.Expect("sent")
	b.texts(1, unlimited)
	b.idle(p)
	const many = 500
	p.Say(fmt.Sprint(many))
	p.Expect("sent")
	waittest.Until(t, "the peers have messages ready", func() bool { return b.in.Ready() == 1 })
	p.Say("idle")
	p.Expect("idled")
	if got := b.texts(many, pluginapi.Room{Messages: 10, Bytes: 1 << 20}); len(got) != many || inOrder(t, got)["p"] != many {
		t.Errorf("got %d messages, want %d", len(got), many)
	}
	b.idle(p)
	p.ExpectNoLine("disconnected")
}

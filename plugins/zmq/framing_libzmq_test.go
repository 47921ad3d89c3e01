// SPDX-License-Identifier: Apache-2.0

//go:build integration

package zmq_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/interop/libzmq"
	"github.com/longshore-go/longshore/internal/testkit/interop/zmqtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

func expectFrames(t *testing.T, s *libzmq.Socket, want ...string) {
	t.Helper()
	if got := s.Receive(1)[0]; fmt.Sprintf("%q", got) != fmt.Sprintf("%q", want) {
		t.Errorf("got frames %.80q, want %.80q", got, want)
	}
}

func TestPlainPeers(t *testing.T) {
	large := "temp" + strings.Repeat("x", 100<<10)
	for _, tt := range []struct {
		framing       string
		frames        []string
		name, payload string
	}{
		{settings.FramingRaw, []string{"temp 21.5"}, "*", "temp 21.5"},
		{settings.FramingRaw, []string{large}, "*", large},
		{settings.FramingTopic, []string{"temp", "21.5"}, "temp", "21.5"},
		{settings.FramingMultipart, []string{"temp", "\xff\x00", "\x01\x00\x00\x00"}, "*", `["dGVtcA==","/wA=","AQAAAA=="]`},
		{settings.FramingMultipart, append([]string{"temp"}, make([]string, 11)...), "*", `["dGVtcA=="` + strings.Repeat(`,""`, 11) + "]"},
	} {
		t.Run(tt.framing, func(t *testing.T) {
			t.Parallel()
			peer, m := libzmq.Start(t), servicetest.Message(tt.name, tt.payload)
			open := func(pattern, kind string, u pluginapi.Usage) (*fixture, *libzmq.Socket) {
				b := connect(t, framed(tt.framing, binds(pattern, anyPort)), u)
				s := peer.Open(kind, libzmq.Options{Connect: []string{b.address()}})
				s.AwaitEvent("HANDSHAKE_SUCCEEDED")
				return b, s
			}
			for pattern, kind := range map[string]string{settings.PatternQueue: "PUSH", settings.PatternFanOut: "XPUB", settings.PatternRPC: "REQ"} {
				b, s := open(pattern, kind, reading(settings.AllTopics))
				if kind == "XPUB" {
					expectFrames(t, s, "\x01")
				}
				s.Send(tt.frames...)
				d := b.take(b.subscribe(settings.AllTopics), 1)[0]
				if d.Undecodable != nil || d.Message.Name != tt.name || string(d.Message.Payload) != tt.payload {
					t.Errorf("from %s: %q %.80q, %v", kind, d.Message.Name, d.Message.Payload, d.Undecodable)
				}
				want := tt.frames
				if kind == "REQ" {
					if tt.framing == settings.FramingTopic {
						want = []string{"reply", tt.payload}
					}
					b.mustPublish(replyTo(d.Message, tt.payload))
					expectFrames(t, s, want...)
				}
				b.log.ExpectNoWarnings(t)
			}

			b, pull := open(settings.PatternQueue, "PULL", pluginapi.Usage{})
			b.mustPublish(m)
			expectFrames(t, pull, tt.frames...)

			b, sub := open(settings.PatternFanOut, "SUB", pluginapi.Usage{})
			sub.Subscribe("temp")
			waittest.Until(t, "the subscription arrives", func() bool { return !b.publish(m)[0].Unrouted })
			expectFrames(t, sub, tt.frames...)

			b, rep := open(settings.PatternRPC, "REP", pluginapi.Usage{})
			replies := make(chan string, 1)
			go func() {
				reply, err := b.request(b.ctx, tt.name, tt.payload)
				replies <- fmt.Sprintf("%s %v", reply.Payload, err)
			}()
			expectFrames(t, rep, tt.frames...)
			rep.Send(tt.frames...)
			servicetest.Expect(t, "reply", []string{waittest.Receive(t, replies)}, tt.payload+" <nil>")
		})
	}
}

func TestDefaultFramingKeepsOtherShapesAsUndecodable(t *testing.T) {
	b := connect(t, binds(settings.PatternQueue, anyPort), reading("jobs"))
	zmqtest.Python(t, `
s = ctx.socket(zmq.PUSH)
s.connect(arg[0])
s.send_json({"id": 7}, separators=(",", ":"))
s.send_multipart([b"jobs", b"", b"a", b"b"])
hear()
`, b.address())
	got := b.take(b.subscribe("jobs"), 2)
	servicetest.Expect(t, "payloads", servicetest.Payloads(got), `{"id":7}`, `["am9icw==","","YQ==","Yg=="]`)
	for _, d := range got {
		if d.Undecodable == nil || !strings.Contains(d.Undecodable.Error(), "framing: raw") {
			t.Errorf("%s: got %v, want a fault that names framing: raw", d.Message.Payload, d.Undecodable)
		}
	}
}

func TestMultipartHandlerRepliesWithFrames(t *testing.T) {
	s := servicetest.New(t)
	rpc := guideEndpoint(t, s, framed(settings.FramingMultipart, binds(settings.PatternRPC, anyPort)))
	host.HandleReply(rpc.Subscription("swap"), func(_ context.Context, m *host.Message[[][]byte]) ([][]byte, error) {
		return [][]byte{m.Value[1], m.Value[0]}, nil
	})
	s.Start()
	req := libzmq.Start(t).Open("REQ", libzmq.Options{Connect: rpc.Addresses(), Set: map[string]int{"REQ_CORRELATE": 1}})
	req.Send("Hello", "\xff")
	expectFrames(t, req, "\xff", "Hello")
	s.Stop()
}

func TestRequestsThroughProxy(t *testing.T) {
	for framing, tt := range map[string]struct{ request, reply []string }{
		settings.FramingHeaders: {[]string{"ask", "correlation-id: 1", "Hello"}, []string{"reply", "correlation-id: 1", "ask Hello"}},
		settings.FramingRaw:     {[]string{"Hello"}, []string{"ask Hello"}},
	} {
		t.Run(framing, func(t *testing.T) {
			responder := connect(t, framed(framing, binds(settings.PatternRPC, anyPort)), reading("ask"))
			responder.respond("ask", echo)
			front := zmqtest.Python(t, `
front, back = ctx.socket(zmq.ROUTER), ctx.socket(zmq.DEALER)
front.bind("tcp://127.0.0.1:*")
back.connect(arg[0])
say(front.last_endpoint.decode())
zmq.proxy(front, back)
`, responder.address()).Line()
			peer := libzmq.Start(t)
			for _, client := range [][2]string{{"REQ", ""}, {"REQ", "me"}, {"DEALER", ""}} {
				s := peer.Open(client[0], libzmq.Options{Connect: []string{front}, Identity: []byte(client[1])})
				s.Send(tt.request...)
				expectFrames(t, s, tt.reply...)
			}
			b := connect(t, framed(framing, dials(settings.PatternRPC, front)), pluginapi.Usage{})
			if m, err := b.requestWhenConnected(b.ctx, "ask", "Hello"); err != nil || string(m.Payload) != "ask Hello" {
				t.Errorf("got %q, %v", m.Payload, err)
			}
			responder.log.ExpectNoWarnings(t)
		})
	}
}

// Small messages all fit into the reader's socket buffer; large ones back up into our send queue.
// The test is not parallel, because other tests could stall this process for longer than the TTL in our pings.
func TestHeartbeatKeepsBackloggedReader(t *testing.T) {
	for _, size := range []int{10, 10 << 10} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			t.Parallel()
			reader := zmqtest.Python(t, `
s = ctx.socket(zmq.PULL)
s.bind("tcp://127.0.0.1:*")
say(s.last_endpoint.decode())
s.poll()
time.sleep(4)
say(all(int(s.recv()) == i for i in range(3000)))
hear()
`)
			set := framed(settings.FramingRaw, dials(settings.PatternQueue, reader.Line()))
			set.Heartbeat = core.Duration(500 * time.Millisecond)
			var messages []pluginapi.Outgoing
			for i := range 3000 {
				messages = append(messages, servicetest.Message("jobs", fmt.Sprint(i)+strings.Repeat(" ", size)))
			}
			b := connect(t, set, pluginapi.Usage{})
			b.mustPublish(messages...)
			reader.Expect("True")
		})
	}
}

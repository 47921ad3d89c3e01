// SPDX-License-Identifier: Apache-2.0

//go:build integration

package zmq_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/interop/libzmq"
	"github.com/longshore-go/longshore/internal/testkit/interop/zmqtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/tcpproxy"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// flooder is a libzmq PUSH socket that sends numbered messages until it reads a line from stdin.
// It then sends the message "last" and prints the count.
const flooder = `
s = ctx.socket(zmq.PUSH)
s.setsockopt(zmq.RECONNECT_IVL, 10)
s.setsockopt(zmq.SNDTIMEO, 100)
getattr(s, arg[0])(arg[1])
say(s.getsockopt_string(zmq.LAST_ENDPOINT))
ended = threading.Event()
def wait():
    hear()
    ended.set()
    hear()
threading.Thread(target=wait, daemon=True).start()
n = 0
tail = b" " + 200 * b"x"
def send(what):
    while True:
        try:
            s.send_multipart([b"jobs", b"", what])
            return
        except zmq.Again:
            if ended.is_set():
                return
while not ended.is_set():
    send(b"%d" % n + tail)
    n += 1
while True:
    try:
        s.send_multipart([b"jobs", b"", b"last"])
        break
    except zmq.Again:
        pass
say(n)
threading.Event().wait()
`

// These are the numbers of messages that libzmq itself can lose on a disconnect. It loses its 8 KiB encoding
// buffer and, if it is the side that binds, its queue for that peer (ZMQ_SNDHWM).
const (
	engineMessages = 8<<10/200 + 1
	queueMessages  = 1000
)

// Readers shut down during a flood from libzmq. The only unlogged losses are those inside libzmq.
func TestShutdownDuringFloodFromLibzmq(t *testing.T) {
	for _, network := range networks() {
		for _, binding := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s/reader binds=%v", network, binding), func(t *testing.T) { t.Parallel(); stopInFloodOfLibzmq(t, network, binding) })
		}
	}
}

func stopInFloodOfLibzmq(t *testing.T, network string, binding bool) {
	const stops = 6
	address := floodAddress(t, network)
	way := map[bool]string{true: "connect", false: "bind"}[binding]
	open := func() *fixture { return connect(t, floodReader(address, binding), reading("jobs")) }
	sender := zmqtest.Python(t, flooder, way, address)
	sender.Line()
	reader := open()
	had, lost := handled{}, 0
	for i := range stops {
		s := reader.subscribe("jobs")
		had.receive(reader, s, 100+500*i)
		if i%2 == 0 {
			s.(pluginapi.IntakeStopper).StopIntake()
		}
		reader.end()
		lost += reportedLost(t, reader.log)
		reader = open()
	}
	rest := reader.subscribe("jobs")
	had.receive(reader, rest, 100)
	sender.Say("stop")
	for had.receiveUnless(reader, rest, "last") {
	}
	sent, err := strconv.Atoi(sender.Line())
	if err != nil {
		t.Fatal(err)
	}
	missing := sent - len(had) - lost
	t.Logf("%d sent = %d handled + %d logged as lost + %d", sent, len(had), lost, missing)
	most := stops * engineMessages
	if !binding {
		most += stops * queueMessages
	}
	if missing < 0 || missing > most {
		t.Errorf("of %d sent %d were handled and %d logged as lost: %d are missing, want at most %d", sent, len(had), lost, missing, most)
	}
}

func TestServiceWithLibzmqPeers(t *testing.T) { testWithPeers(t, libzmqFactory{}) }

func TestDealerWithAFixedIdentityGetsItsRepliesAfterItsLinkDrops(t *testing.T) {
	const requests = 30
	s := &service{Service: servicetest.New(t), t: t}
	in := s.attach("in", binds(settings.PatternRPC, anyPort))
	dropped := make(chan struct{})
	var runs atomic.Int32
	host.HandleReply(in.Subscription("ask"), func(_ context.Context, m *host.Message[[]byte]) ([]byte, error) {
		runs.Add(1)
		<-dropped
		return m.Value, nil
	}, host.Workers(requests))
	s.Start()
	link := tcpproxy.Start(t, strings.TrimPrefix(s.address(in), "tcp://"), tcpproxy.Chunks)
	python := libzmq.Start(t)
	dealer := python.Open("DEALER", libzmq.Options{Connect: []string{"tcp://" + link.Address()}, Identity: []byte("till-1")})
	for i := range requests {
		dealer.Send("ask", "", strconv.Itoa(i))
	}
	s.Eventually("all requests run", func() bool { return runs.Load() == requests })
	link.Refuse()
	link.Cut()
	s.Eventually("the disconnect is seen", func() bool { return len(s.Log.Lines("endpoint=in", "peer disconnected")) > 0 })
	close(dropped)

	other := python.Open("DEALER", libzmq.Options{Connect: []string{s.address(in)}})
	other.Send("ask", "", "other")
	other.Receive(1)

	link.SetRefusing(false)
	answered := make(map[string]bool)
	for _, frames := range dealer.Receive(requests) {
		answered[string(frames[2])] = true
	}
	s.Stop()
	if len(answered) != requests || runs.Load() != requests+1 {
		t.Errorf("got %d answers from %d runs, want %d from %d", len(answered), runs.Load(), requests, requests+1)
	}
}

// libzmqFactory opens each libzmq socket in a separate process.
type libzmqFactory struct{}

type libzmqPeer struct {
	t    *testing.T
	kind string
	p    *libzmq.Peer
	s    *libzmq.Socket
	from string // the sender of the last request
}

func (libzmqFactory) open(t *testing.T, kind string, w peerOptions) testPeer {
	t.Helper()
	o := libzmq.Options{Connect: w.connect}
	if w.bind != "" {
		o.Bind = []string{strings.Replace(w.bind, ":0", ":*", 1)}
	}
	e := &libzmqPeer{t: t, kind: kind, p: libzmq.Start(t)}
	switch kind {
	case "SUB":
		o.Subscribe = []string{w.prefix}
	case "PUB":
		kind = "XPUB" // unlike PUB, XPUB receives the subscriptions
	}
	e.s = e.p.Open(kind, o)
	return e
}

func (e *libzmqPeer) address() string { return e.s.Address() }

func (e *libzmqPeer) put(name, payload string, headers ...string) {
	e.t.Helper()
	var lines []string
	for i := 0; i < len(headers); i += 2 {
		lines = append(lines, headers[i]+": "+headers[i+1])
	}
	frames := []string{name, strings.Join(lines, "\n"), payload}
	switch {
	case e.kind == "PUB" && e.from == "":
		e.awaitSubscription()
	case e.kind == "ROUTER":
		frames = append([]string{e.from}, frames...)
	}
	e.s.Send(frames...)
}

// awaitSubscription waits for the first subscription.
func (e *libzmqPeer) awaitSubscription() {
	e.t.Helper()
	e.from = string(e.s.Receive(1)[0][0])
	if !strings.HasPrefix(e.from, "\x01") {
		e.t.Errorf("the first subscription is %q", e.from)
	}
}

func (e *libzmqPeer) got(n int) []string {
	e.t.Helper()
	return e.decode(e.s.Receive(n))
}

func (e *libzmqPeer) rest() []string {
	e.t.Helper()
	return e.decode(e.s.Drain())
}

func (e *libzmqPeer) awaitDisconnect() {
	e.t.Helper()
	e.s.AwaitEvent("DISCONNECTED")
}

func (e *libzmqPeer) close() {
	e.t.Helper()
	e.p.Kill()
}

// decode formats messages as text, without using the plugin's decoder. Each message has three frames,
// and the second holds one "name: value" line per header.
func (e *libzmqPeer) decode(msgs [][][]byte) []string {
	e.t.Helper()
	var texts []string
	for _, frames := range msgs {
		if e.kind == "ROUTER" {
			e.from, frames = string(frames[0]), frames[1:]
		}
		if len(frames) != 3 {
			e.t.Errorf("got %q, want three frames", frames)
			continue
		}
		var hs core.Headers
		if len(frames[1]) > 0 {
			for line := range strings.SplitSeq(string(frames[1]), "\n") {
				name, value, ok := strings.Cut(line, ": ")
				if !ok || name != strings.TrimSpace(name) || value != strings.TrimSpace(value) {
					e.t.Errorf("malformed header line %q", line)
				}
				hs = append(hs, core.Header{Name: name, Value: []byte(value)})
			}
		}
		texts = append(texts, servicetest.Text(string(frames[0]), frames[2], hs))
	}
	return texts
}

// requestWhenConnected retries a request until a responder is connected.
func (b *fixture) requestWhenConnected(ctx context.Context, name, payload string, headers ...string) (m core.Message, err error) {
	b.t.Helper()
	waittest.Until(b.t, "a responder is connected", func() bool {
		m, err = b.request(ctx, name, payload, headers...)
		f, ok := errors.AsType[*core.Fault](err)
		return !ok || f.Code != core.FaultNotFound
	})
	return m, err
}

// A libzmq REP socket works as a responder if it returns the correlation ID.
func TestRequestToREP(t *testing.T) {
	b := connect(t, binds(settings.PatternRPC, anyPort), pluginapi.Usage{})
	zmqtest.Python(t, `
s = ctx.socket(zmq.REP)
s.connect(arg[0])
while True:
    name, headers, payload = s.recv_multipart()
    s.send_multipart([b"reply", headers, name + b" " + payload])
`, b.address())
	for i := range 3 {
		m, err := b.requestWhenConnected(b.ctx, "x", fmt.Sprint(i), "k", "v")
		if err != nil || string(m.Payload) != fmt.Sprint("x ", i) || header(m, "k") != "v" || m.Name != "reply" {
			t.Errorf("got %s %s %v, %v", m.Name, m.Payload, m.Headers, err)
		}
	}
}

// A reply that has only a payload matches no request, so it is discarded with a warning.
func TestRequestToREPWithoutCorrelationID(t *testing.T) {
	b := connect(t, binds(settings.PatternRPC, anyPort), pluginapi.Usage{})
	zmqtest.Python(t, `
s = ctx.socket(zmq.REP)
s.connect(arg[0])
while True:
    s.recv_multipart()
    s.send(b"4")
`, b.address())
	ctx, cancel := context.WithCancel(b.ctx)
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		_, err := b.requestWhenConnected(ctx, "x", "2+2")
		ended <- err
	}()
	waittest.Until(t, "the reply is logged", func() bool {
		return len(b.log.Lines("level=WARN", "discarded an unreadable reply", "framing: raw")) == 1
	})
	if len(ended) > 0 {
		t.Errorf("the request ended with %v, want it still waiting", <-ended)
	}
	cancel()
	expectFault(t, <-ended, core.FaultCanceled, "request to x")
}

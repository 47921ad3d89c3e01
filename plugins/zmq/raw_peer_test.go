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

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// rawPeer is a peer that the test controls byte by byte.
type rawPeer struct {
	t    *testing.T
	nc   net.Conn
	conn *zmtp.Conn // nil before the handshake
}

// dialRaw connects to an endpoint without a handshake.
func dialRaw(t *testing.T, address string) *rawPeer {
	t.Helper()
	network, place, _ := strings.Cut(address, "://")
	if network == "ipc" {
		network = "unix"
	}
	nc, err := net.Dial(network, place)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	_ = nc.SetDeadline(time.Now().Add(servicetest.Timeout))
	return &rawPeer{t: t, nc: nc}
}

// dialPeer connects to an endpoint and completes the ZMTP handshake.
func dialPeer(t *testing.T, address string, kind zmq4.SocketType, identity string) *rawPeer {
	t.Helper()
	p := dialRaw(t, address)
	ctx, cancel := context.WithTimeout(t.Context(), servicetest.Timeout)
	defer cancel()
	var err error
	if p.conn, err = zmtp.Open(ctx, p.nc, zmtp.Options{Type: kind, Identity: []byte(identity), MaxMessage: 1 << 20}); err != nil {
		t.Fatal(err)
	}
	_ = p.nc.SetDeadline(time.Now().Add(servicetest.Timeout))
	return p
}

// send writes the frames of one message.
func (p *rawPeer) send(frames ...string) {
	p.t.Helper()
	var b []byte
	for i, f := range frames {
		b = zmtp.AppendFrame(b, []byte(f), i < len(frames)-1)
	}
	p.writeRaw(string(b))
}

func (p *rawPeer) writeRaw(b string) {
	p.t.Helper()
	if _, err := io.WriteString(p.nc, b); err != nil {
		p.t.Fatal(err)
	}
}

// read returns the frames of the next message, or the name and body of the next command.
// An error means that the connection has ended.
func (p *rawPeer) read() (command string, frames []string, err error) {
	r := p.conn.Reader()
	var f zmtp.Frames
	for {
		ok, err := r.Next(&f)
		if err != nil {
			return "", nil, err
		}
		if ok {
			break
		}
		if err := r.Fill(); err != nil {
			return "", nil, err
		}
	}
	defer r.Release()
	if f.Command != "" {
		return f.Command, []string{string(f.Body)}, nil
	}
	for _, frame := range f.List {
		frames = append(frames, string(frame))
	}
	return "", frames, nil
}

// expect fails unless the next message has these frames.
func (p *rawPeer) expect(want ...string) {
	p.t.Helper()
	command, got, err := p.read()
	if err != nil || command != "" {
		p.t.Fatalf("read %q %q, %v; want %q", command, got, err, want)
	}
	servicetest.Expect(p.t, "frames", got, want...)
}

// expectDisconnect fails the test unless the endpoint closes the connection.
func (p *rawPeer) expectDisconnect(what string) {
	p.t.Helper()
	if _, err := io.Copy(io.Discard, p.nc); errors.Is(err, os.ErrDeadlineExceeded) {
		p.t.Errorf("%s: the connection is still open", what)
	}
}

// deliveries receives in the background until the endpoint closes, and sends each message to the channel
// as text. It appends "?" to undecodable messages.
func (b *fixture) deliveries(s pluginapi.Subscription) <-chan string {
	texts := make(chan string, 1024)
	ctx, cancel := context.WithCancel(b.ctx)
	var receiving sync.WaitGroup
	receiving.Go(func() {
		for {
			batch, err := s.Receive(ctx, servicetest.AmpleRoom)
			for i, text := range servicetest.Texts(batch.Deliveries) {
				if batch.Deliveries[i].Undecodable != nil {
					text += "?"
				}
				texts <- text
			}
			if batch.Memory != nil {
				batch.Memory.Release()
			}
			if err != nil {
				return
			}
		}
	})
	b.t.Cleanup(func() { cancel(); receiving.Wait() })
	return texts
}

// bystander is a reader and a well-behaved sender. Tests use it to check that a faulty peer affects no others.
type bystander struct {
	reader *fixture
	got    <-chan string
	sender *fixture
	n      int
}

func newBystander(t *testing.T, set settings.Settings) *bystander {
	t.Helper()
	reader := connect(t, set, reading("jobs"))
	b := &bystander{reader: reader, got: reader.deliveries(reader.subscribe("jobs"))}
	b.sender = connect(t, dials(set.Pattern, reader.address()), pluginapi.Usage{})
	b.expectDelivery(t)
	return b
}

// expectDelivery checks that the reader still receives the sender's messages.
func (b *bystander) expectDelivery(t *testing.T) {
	t.Helper()
	b.n++
	text := fmt.Sprint(b.n)
	b.sender.mustPublish(servicetest.Message("jobs", text))
	if got := waittest.Receive(t, b.got); got != "jobs "+text {
		t.Errorf("received %q, want the well-behaved sender's message", got)
	}
}

// A peer that violates the protocol is disconnected and logged once, with its address. The lengths that
// it announces are not trusted, and other peers are unaffected.
func TestProtocolViolationDisconnectsOnlyThatPeer(t *testing.T) {
	for name, c := range map[string]struct {
		handshake bool
		bytes     string
		want      string
	}{
		"another protocol":          {false, "GET / HTTP/1.1\r\nHost: x\r\n\r\n", "HTTP"},
		"rubbish":                   {false, strings.Repeat("\x00\xff\x13", 50), "not speak ZMTP"},
		"a length of 2^63-1":        {true, "\x02\x7f\xff\xff\xff\xff\xff\xff\xff", "9223372036854775807"},
		"a length of 2^64-1":        {true, "\x02\xff\xff\xff\xff\xff\xff\xff\xff", "18446744073709551615"},
		"an oversized second frame": {true, "\x01\x01a\x02\x00\x00\x00\x00\x80\x00\x00\x00", "2147483648"},
		"reserved flags":            {true, "\x80\x01a", "reserved"},
		"a command of 1 GiB":        {true, "\x06\x00\x00\x00\x00\x40\x00\x00\x00", "a command of 1073741824 bytes"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBystander(t, binds(settings.PatternQueue, anyPort))
			p := dialRaw(t, b.reader.address())
			if c.handshake {
				p = dialPeer(t, b.reader.address(), zmq4.Push, "")
			}
			p.writeRaw(c.bytes)
			p.expectDisconnect(name)
			waittest.Until(t, "the peer is logged", func() bool {
				return len(b.reader.log.Lines("WARN", "peer=tcp://"+p.nc.LocalAddr().String(), c.want)) == 1
			})
			b.expectDelivery(t)
			b.reader.end()
			if len(b.reader.log.Lines("INFO", "total connections", map[bool]string{false: "no_peer=1", true: "peers=1"}[c.handshake])) != 1 {
				t.Errorf("the connection was not counted: %s", b.reader.log)
			}
		})
	}
}

func TestSilentAddressDoesNotBlockTheOthers(t *testing.T) {
	mute, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer mute.Close()
	reader := connect(t, binds(settings.PatternQueue, anyPort), reading("jobs"))
	set := dials(settings.PatternQueue, "tcp://"+mute.Addr().String(), reader.address())
	set.HandshakeTimeout = core.Duration(time.Hour)
	connect(t, set, pluginapi.Usage{}).mustPublish(servicetest.Message("jobs", "1"), servicetest.Message("jobs", "2"))
	servicetest.Expect(t, "deliveries", servicetest.Texts(reader.take(reader.subscribe("jobs"), 2)), "jobs 1", "jobs 2")
}

func TestSubscriptionSurvivesPeerDisconnects(t *testing.T) {
	for _, pattern := range []string{settings.PatternQueue, settings.PatternRPC} {
		t.Run(pattern, func(t *testing.T) {
			kind := zmq4.Push
			if pattern == settings.PatternRPC {
				kind = zmq4.Dealer
			}
			reader := connect(t, binds(pattern, anyPort), reading("jobs"))
			s := reader.subscribe("jobs")
			stays := dialPeer(t, reader.address(), kind, "")
			for i := range 3 {
				leaves := dialPeer(t, reader.address(), kind, "")
				leaves.send("jobs", "", fmt.Sprint("leaves ", i))
				if i == 1 {
					leaves.writeRaw("\x01\x04jo") // disconnect in the middle of a frame
				}
				leaves.nc.Close()
				stays.send("jobs", "", fmt.Sprint("stays ", i))
				got := map[string]bool{}
				for _, d := range reader.take(s, 2) {
					got[string(d.Message.Payload)] = true
				}
				if !got[fmt.Sprint("leaves ", i)] || !got[fmt.Sprint("stays ", i)] {
					t.Errorf("received %v", got)
				}
			}
			reader.expectNothing(s)
		})
	}
}

// Every socket type answers a PING, and never delivers it as a message.
func TestPingsAreAnswered(t *testing.T) {
	ping := string(zmtp.AppendPing(nil, 0, []byte("mark")))
	pongs := func(t *testing.T, p *rawPeer) {
		t.Helper()
		p.writeRaw(ping)
		for {
			command, frames, err := p.read()
			if err != nil {
				t.Fatal(err)
			}
			if command == zmtp.CommandPong {
				servicetest.Expect(t, "context", frames, "mark")
				return
			}
		}
	}
	for pattern, kinds := range map[string]struct{ toReader, toSender zmq4.SocketType }{
		settings.PatternQueue:  {zmq4.Push, zmq4.Pull},
		settings.PatternFanOut: {zmq4.Pub, zmq4.Sub},
		settings.PatternRPC:    {zmq4.Dealer, zmq4.Router},
	} {
		t.Run(pattern, func(t *testing.T) {
			reader := connect(t, binds(pattern, anyPort), reading("jobs"))
			got := reader.deliveries(reader.subscribe("jobs"))
			p := dialPeer(t, reader.address(), kinds.toReader, "")
			pongs(t, p)
			p.send("jobs", "", "1")
			pongs(t, p)
			if text := waittest.Receive(t, got); !strings.HasPrefix(text, "jobs 1") || len(got) > 0 {
				t.Errorf("received %q and %d more", text, len(got))
			}
			sender := connect(t, binds(pattern, anyPort), pluginapi.Usage{})
			pongs(t, dialPeer(t, sender.address(), kinds.toSender, ""))
		})
	}
}

// Messages with empty or missing frames do not disturb the messages after them.
func TestEmptyFramesAreHandled(t *testing.T) {
	for name, c := range map[string]struct {
		pattern string
		kind    zmq4.SocketType
		odd     [][]string
		want    []string // the deliveries expected for the messages in odd; nil if they are dropped
	}{
		"queue":   {settings.PatternQueue, zmq4.Push, [][]string{{""}, {"", ""}, {"", "", "", ""}}, []string{"jobs ", " ", `jobs ["","","",""]`}},
		"fan-out": {settings.PatternFanOut, zmq4.Pub, [][]string{{""}, {"", ""}}, nil},
		"request": {settings.PatternRPC, zmq4.Dealer, [][]string{{""}, {"", ""}}, []string{"jobs ", " "}},
		"REQ":     {settings.PatternRPC, zmq4.Req, [][]string{{""}, {"", ""}, {"", "", ""}}, []string{"jobs ", "jobs ", " "}},
	} {
		t.Run(name, func(t *testing.T) {
			reader := connect(t, binds(c.pattern, anyPort), reading("jobs"))
			s := reader.subscribe("jobs")
			p := dialPeer(t, reader.address(), c.kind, "")
			for _, frames := range c.odd {
				p.send(frames...)
			}
			if c.kind == zmq4.Req {
				p.writeRaw("\x01\x00") // the empty delimiter frame that starts a REQ message
			}
			p.send("jobs", "", "fine")
			ds := reader.take(s, len(c.want)+1)
			for i := range ds {
				ds[i].Message.Headers = ds[i].Message.Headers.Without("reply-to")
			}
			servicetest.Expect(t, "deliveries", servicetest.Texts(ds), append(c.want, "jobs fine")...)
		})
	}
	for _, pattern := range []string{settings.PatternQueue, settings.PatternFanOut} {
		t.Run(pattern+", published", func(t *testing.T) {
			reader, sender := pair(t, pattern, "jobs", true, anyPort)
			s := reader.subscribe("jobs")
			if r := sender.publish(servicetest.Message("", ""))[0]; r.Status != pluginapi.ReceiptRefused {
				t.Errorf("without a name: %+v", r)
			}
			sender.mustPublish(servicetest.Message("jobs", ""))
			servicetest.Expect(t, "deliveries", servicetest.Texts(reader.take(s, 1)), "jobs ")
		})
	}
}

// An unreadable reply is logged, and the requester still gets the valid reply that follows.
func TestUnreadableReply(t *testing.T) {
	asker := connect(t, binds(settings.PatternRPC, anyPort), pluginapi.Usage{})
	p := dialPeer(t, asker.address(), zmq4.Router, "")
	answered := make(chan error, 1)
	go func() {
		_, err := asker.request(asker.ctx, "calc", "1", "correlation-id", "mine")
		answered <- err
	}()
	p.expect("calc", "correlation-id: mine", "1")
	p.send("reply", "correlation-id: mine\nno header", "1")
	waittest.Until(t, "the reply is logged", func() bool {
		return len(asker.log.Lines("WARN", "peer=tcp://"+p.nc.LocalAddr().String(), "no header")) == 1
	})
	p.send("reply", "correlation-id: mine", "1")
	if err := <-answered; err != nil {
		t.Error(err)
	}
}

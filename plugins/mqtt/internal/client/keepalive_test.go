// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"

	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

// piped returns a client that dials in-memory pipes, for use with synctest. The channel receives the
// server's end of each connection.
func piped(t *testing.T, params paho.Connect, tune ...func(*Client)) (*subject, <-chan *peer) {
	peers := make(chan *peer, 100)
	s := newSubject(t, Config{Connect: params, Dial: func(context.Context) (net.Conn, error) {
		a, b := net.Pipe()
		peers <- peerOf(t, b)
		return a, nil
	}}, append([]func(*Client){func(c *Client) { c.times = defaultTimes() }}, tune...)...)
	return s, peers
}

// record reads the client's packets in the background, and answers PINGREQ if pings is true. The channel
// receives each packet's arrival time and type.
func (p *peer) record(pings bool) <-chan string {
	out := make(chan string, 1000)
	began := time.Now()
	go func() {
		defer close(out)
		for {
			q, err := packet.ReadFrame(p.r, packet.MaxSize)
			if err != nil {
				return
			}
			out <- fmt.Sprintf("%v %s", time.Since(began), packet.Name(q.Type()))
			if q.Type() == packets.PINGREQ && pings {
				p.nc.Write([]byte(pingresp))
			}
		}
	}()
	return out
}

func (p *peer) admit(answer string) {
	p.t.Helper()
	p.expect(packets.CONNECT)
	_ = p.nc.SetReadDeadline(time.Time{})
	p.writeRaw(answer)
}

func TestKeepAlive(t *testing.T) {
	for name, c := range map[string]struct {
		ours   uint16
		answer string
		want   string // the times of the pings in the first five minutes
	}{
		"the client's interval":    {60, connack, "1m0s 2m0s 3m0s 4m0s"},
		"the server overrides it":  {60, "\x20\x06\x00\x00\x03\x13\x00\x78", "2m0s 4m0s"},
		"none":                     {0, connack, ""},
		"the server turns it off":  {60, "\x20\x06\x00\x00\x03\x13\x00\x00", ""},
		"only the server sets one": {0, "\x20\x06\x00\x00\x03\x13\x00\xf0", "4m0s"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, peers := piped(t, paho.Connect{KeepAlive: c.ours})
				started := s.start(t)
				p := <-peers
				p.admit(c.answer)
				got := p.record(true)
				<-started
				time.Sleep(5*time.Minute - time.Second)
				var pings []string
				for len(got) > 0 {
					pings = append(pings, strings.TrimSuffix(<-got, " PINGREQ"))
				}
				if g := strings.Join(pings, " "); g != c.want {
					t.Errorf("pings at %s, want %s", g, c.want)
				}
				if len(s.downs) > 0 {
					t.Errorf("the link has ended: %v", <-s.downs)
				}
				s.mustClose(t)
				for range got {
				}
			})
		})
	}
}

// The client pings unless packets flow in both directions, since each side must see that the other is alive.
func TestKeepAliveOfBusyLinks(t *testing.T) {
	for name, c := range map[string]struct{ reads, writes, pings bool }{
		"server sends": {true, false, true},
		"client sends": {false, true, true},
		"both send":    {true, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, peers := piped(t, paho.Connect{KeepAlive: 60})
				s.start(t)
				p := <-peers
				p.admit(connack)
				got := p.record(true)
				l := <-s.ups
				for range 290 {
					time.Sleep(time.Second)
					if c.reads {
						p.writeRaw(publish)
					}
					if c.writes {
						l.Publish(outgoing(nil))
						l.Flush()
					}
				}
				s.mustClose(t)
				pings := 0
				for line := range got {
					if strings.HasSuffix(line, "PINGREQ") {
						pings++
					}
				}
				if want := 4; c.pings && pings != want || !c.pings && pings != 0 {
					t.Errorf("%d pings", pings)
				}
				if c := len(s.downs); c != 1 {
					t.Errorf("%d links have ended", c)
				}
			})
		})
	}
}

// The client detects a silent server, whether or not that server still reads. Any packet from the server
// counts as an answer to a ping.
func TestStalledServer(t *testing.T) {
	for name, c := range map[string]struct {
		keepAlive uint16
		reads     bool
		sends     string
		after     time.Duration // when the link must end; 0 means never
	}{
		"reads and says nothing":   {60, true, "", 120 * time.Second},
		"does not even read":       {60, false, "", 90200 * time.Millisecond},
		"short keep-alive":         {4, true, "", 8 * time.Second},
		"keeps sending messages":   {60, true, publish, 0},
		"never completes a packet": {60, true, "\x30\xff\xff\x3f\x00\x01t\x00", 120 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, peers := piped(t, paho.Connect{KeepAlive: c.keepAlive})
				s.start(t)
				p := <-peers
				p.admit(connack)
				<-s.ups
				began := time.Now()
				if c.reads {
					p.record(false)
				}
				if c.sends != "" && c.after != 0 {
					p.writeRaw(c.sends)
				}
				if c.after == 0 {
					for range 600 {
						time.Sleep(time.Second)
						p.writeRaw(c.sends)
					}
					if len(s.downs) > 0 {
						t.Errorf("the link has ended: %v", <-s.downs)
					}
					s.mustClose(t)
					return // p.record has already consumed the DISCONNECT, so there is nothing left to check
				}
				err := <-s.downs
				if d := time.Since(began); d != c.after {
					t.Errorf("ended after %v, want %v: %v", d, c.after, err)
				}
				if !strings.Contains(err.Error(), "no answer to a ping") && (c.reads || !strings.Contains(err.Error(), "i/o timeout")) {
					t.Errorf("the link ended with %v", err)
				}
				p = <-peers
				p.admit(connack)
				p.record(true)
				<-s.ups
				s.mustClose(t)
			})
		})
	}
}

// The delay between attempts doubles up to 5 s, and resets after a connection that lasted 10 s.
func TestBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, peers := piped(t, paho.Connect{})
		go s.Start(t.Context())
		last := time.Now()
		pause := func() time.Duration {
			p := <-peers
			d := time.Since(last)
			p.nc.Close()
			last = time.Now()
			return d
		}
		pause()
		steps := []time.Duration{100, 200, 400, 800, 1600, 3200, 5000, 5000, 5000}
		for i, step := range steps {
			if d, step := pause(), step*time.Millisecond; d < step/2 || d > step {
				t.Errorf("pause %d is %v, want half of %v to %v", i, d, step, step)
			}
		}
		p := <-peers
		for _, c := range []struct{ lived, least, most time.Duration }{
			{9 * time.Second, 2500 * time.Millisecond, 5 * time.Second},
			{10 * time.Second, 50 * time.Millisecond, 100 * time.Millisecond},
			{time.Second, 100 * time.Millisecond, 200 * time.Millisecond},
		} {
			p.admit(connack)
			<-s.ups
			time.Sleep(c.lived)
			p.nc.Close()
			<-s.downs
			last = time.Now()
			p = <-peers
			if d := time.Since(last); d < c.least || d > c.most {
				t.Errorf("after a link that lasted %v: got a delay of %v, want %v to %v", c.lived, d, c.least, c.most)
			}
		}
		p.nc.Close()
		s.mustClose(t)
	})
}

func TestBackoffKeepsGrowingWhileConnectionsAreShortLived(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, peers := piped(t, paho.Connect{})
		s.start(t)
		p := <-peers
		for _, step := range []time.Duration{100, 200, 400, 800, 1600, 3200, 6400, 12800, 15000, 15000} {
			p.admit(connack)
			time.Sleep(time.Second)
			p.nc.Close()
			dropped := time.Now()
			p = <-peers
			if got, step := time.Since(dropped), step*time.Millisecond; got < step/2 || got > step {
				t.Errorf("got a delay of %v, want %v to %v", got, step/2, step)
			}
		}
	})
}

func TestSlowLinkStaysUp(t *testing.T) {
	const (
		messages = 60
		size     = 50_000
		transfer = size * 8 * time.Second / 128_000 // the time to send size bytes at 128 kbit/s
	)
	synctest.Test(t, func(t *testing.T) {
		s, peers := piped(t, paho.Connect{KeepAlive: 60})
		s.start(t)
		p := <-peers
		p.admit(connack)
		l := <-s.ups
		for range messages {
			l.Publish(outgoing(make([]byte, size)))
		}
		l.Flush()
		for i := range messages {
			time.Sleep(transfer)
			if _, err := packet.ReadFrame(p.r, packet.MaxSize); err != nil {
				t.Fatalf("the link ended at message %d: %v", i, <-s.downs)
			}
			p.writeRaw("\x40\x02\x00\x01") // PUBACK
		}
		p.record(true)
		s.mustClose(t)
	})
}

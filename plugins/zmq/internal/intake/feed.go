// SPDX-License-Identifier: Apache-2.0

package intake

import (
	"encoding/hex"
	"sync"
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/zmq/internal/message"
	"github.com/longshore-go/longshore/plugins/zmq/internal/peering"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// feed is one peer. Its reader belongs to the goroutine of Serve, to Receive
// while the feed is ready or has its turn, and to the former again when Receive
// or Stop sends it its turn back.
type feed struct {
	in     *Intake
	own    bool // the own queue, which has none of the rest but next
	next   *feed
	peer   *peering.Peer
	reader *zmtp.Reader

	replyTo   core.Header // with Source.ReplyTo
	delimited bool        // a REQ peer, whose messages always have an envelope

	turn chan struct{}
	held *time.Ticker // runs during await
	err  error        // why the connection must go

	parsing sync.Mutex // held during the feed's turn, so that await can search the reader's buffer
}

// headerReplyTo is the header with the reply address.
const headerReplyTo = "reply-to"

func newFeed(in *Intake, p *peering.Peer, identity []byte) *feed {
	f := &feed{in: in, peer: p, reader: p.Conn.Reader(), turn: make(chan struct{}, 1)}
	if in.o.Source.ReplyTo {
		address := hex.AppendEncode([]byte(message.ReplyScheme), identity)
		f.replyTo = core.Header{Name: headerReplyTo, Value: address[:len(address):len(address)]}
		f.delimited = p.Conn.PeerType() == zmq4.Req
	}
	f.share(in.stopping)
	return f
}

// share makes the reader share the memory for large messages, until stop.
func (f *feed) share(stop <-chan struct{}) {
	f.reader.Share(zmtp.Sharing{
		Budget: f.in.budget, Done: f.peer.Context().Done(), Stop: stop, End: f.peer.Close,
		Held: func(d time.Duration) { f.peer.KeepAlive(d, false) },
	})
}

// serve reads until the peer or the intake ends, which is nil.
func (f *feed) serve() error {
	if s := &f.in.o.Source; s.Subscribe {
		if !f.peer.Out.Control(zmtp.AppendSubscribe(nil, s.Prefix, true)) {
			return errControl
		}
	}
	for {
		if err := f.fill(); err != nil {
			if f.in.isStopping() {
				return nil
			}
			return err
		}
		if !f.in.offer(f) {
			return nil
		}
		f.await()
		if f.err != nil || f.in.isStopping() {
			return f.err
		}
	}
}

// fill reads once.
func (f *feed) fill() error {
	if f.in.peers.Load() > fewPeers {
		f.reader.Most(crowdRead)
	} else {
		f.reader.Most(fewRead)
	}
	if err := f.reader.Fill(); err != nil {
		return err
	}
	f.peer.Seen()
	return nil
}

// keepAliveEvery is how often a peer that is not being read is sent a PONG. It is a
// quarter of the shortest heartbeat timeout in use.
const keepAliveEvery = 250 * time.Millisecond

// await waits until Receive has taken what was read, or Stop does not want it.
func (f *feed) await() {
	select {
	case <-f.turn:
		return
	default:
	}
	if f.held == nil {
		f.held = time.NewTicker(keepAliveEvery)
	}
	f.held.Reset(keepAliveEvery)
	defer f.held.Stop()
	for since := time.Now(); ; since = time.Now() {
		select {
		case <-f.turn:
			f.peer.Stalled(time.Since(since))
			return
		case <-f.held.C:
			f.peer.KeepAlive(time.Since(since), f.pingBuffered())
		}
	}
}

// pingBuffered searches the unparsed bytes for a PING. In a large message it searches only
// the end, where the latest read is.
func (f *feed) pingBuffered() bool {
	f.parsing.Lock()
	defer f.parsing.Unlock()
	b := f.reader.Unparsed()
	return zmtp.HasPing(b[max(len(b)-2*fewRead, 0):])
}

// command carries out what the peer says beside its messages. Anything but a
// heartbeat means nothing to a reader.
func (f *feed) command(fr *zmtp.Frames) error {
	if fr.Command == zmtp.CommandPong {
		f.peer.Pong(fr.Body)
	}
	if fr.Command != zmtp.CommandPing {
		return nil
	}
	return f.peer.Ping(fr.Body)
}

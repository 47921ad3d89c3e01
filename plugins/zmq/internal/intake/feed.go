// SPDX-License-Identifier: Apache-2.0

package intake

import (
	"encoding/hex"
	"errors"
	"io"
	"os"
	"sync"
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/plugins/internal/coalesce"
	"github.com/longshore-go/longshore/plugins/zmq/internal/message"
	"github.com/longshore-go/longshore/plugins/zmq/internal/peering"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// feed is the input from one peer. Two goroutines take turns to use its reader. The
// Serve goroutine fills the reader and marks the feed as ready. Receive then parses the
// buffered messages, which is called the feed's turn. Receive or Stop ends the turn by
// signaling turnDone.
type feed struct {
	in         *Intake
	isLoopback bool // the feed represents the loopback queue, and has no peer or reader
	next       *feed
	peer       *peering.Peer
	reader     *zmtp.Reader
	pacer      coalesce.Pacer

	replyTo core.Header // the reply-to header for this peer's requests; set if Source.ReplyTo is true
	isREQ   bool        // the peer is a REQ socket, whose messages always have an envelope

	turnDone  chan struct{}
	keepAlive *time.Ticker // triggers PONGs to the peer while awaitTurn waits
	err       error        // a protocol error that Receive found while parsing

	parseMu sync.Mutex // held while Receive parses, because pingBuffered reads the same buffer
}

// headerReplyTo is the header with the reply address.
const headerReplyTo = "reply-to"

// readPause is the pause between reads from a busy peer, so that each read returns more messages.
// A longer pause would let the buffer of a Unix socket fill up.
const readPause = 250 * time.Microsecond

func newFeed(in *Intake, p *peering.Peer, identity []byte) *feed {
	f := &feed{in: in, peer: p, reader: p.Conn.Reader(), turnDone: make(chan struct{}, 1)}
	if in.opts.Source.ReplyTo {
		address := hex.AppendEncode([]byte(message.ReplyScheme), identity)
		f.replyTo = core.Header{Name: headerReplyTo, Value: address[:len(address):len(address)]}
		f.isREQ = p.Conn.PeerType() == zmq4.Req
	} else {
		f.pacer.Pause = readPause // requests are read without a pause, because their senders wait for a reply
	}
	f.useBudget(in.stopping)
	return f
}

// useBudget makes the reader's large messages count against the intake's memory budget. Closing the stop
// channel cancels any wait for memory.
func (f *feed) useBudget(stop <-chan struct{}) {
	f.reader.SetBudget(zmtp.BudgetOptions{
		Budget: f.in.budget, Done: f.peer.Context().Done(), Stop: stop, Disconnect: f.peer.Close,
		OnWait: func(d time.Duration) {
			f.peer.KeepAlive(d, false)
			if stop != nil && monitor.Closed(f.in.draining) { // a wait for memory is not the peer's silence
				f.awaitsMore(d)
			}
		},
	})
}

// serve reads until the connection fails, the intake stops or the peer has been drained. It
// returns nil in the last two cases.
func (f *feed) serve() error {
	if s := &f.in.opts.Source; s.Subscribe {
		if !f.peer.Out.PushCommand(zmtp.AppendSubscribe(nil, s.Prefix, true)) {
			return errNotReading
		}
	}
	for {
		if monitor.Closed(f.in.draining) && !f.awaitsMore(0) {
			return nil
		}
		if err := f.fill(); err != nil {
			drained := monitor.Closed(f.in.draining) && (errors.Is(err, io.EOF) || errors.Is(err, os.ErrDeadlineExceeded))
			if drained || monitor.Closed(f.in.stopping) {
				return nil
			}
			return err
		}
		if !f.in.markReady(f) {
			return nil
		}
		f.awaitTurn()
		if f.err != nil || monitor.Closed(f.in.stopping) {
			return f.err
		}
	}
}

// fill reads from the connection once, and records that the peer is alive.
func (f *feed) fill() error {
	if f.in.peerCount.Load() > manyPeers {
		f.reader.SetMaxRead(maxReadManyPeers)
	} else {
		f.reader.SetMaxRead(maxRead)
	}
	f.pacer.Wait()
	before := f.reader.Buffered()
	if err := f.reader.Fill(); err != nil {
		return err
	}
	f.pacer.Record(f.reader.Buffered()-before, time.Now())
	f.peer.MarkRead()
	return nil
}

// keepAliveEvery is how often a peer is sent a PONG while we are not reading from it.
// It is a quarter of the shortest heartbeat timeout that peers are expected to use.
const keepAliveEvery = 250 * time.Millisecond

// awaitTurn blocks until Receive has consumed the buffered messages or Stop is called.
// Meanwhile it keeps the peer's heartbeat alive.
func (f *feed) awaitTurn() {
	select {
	case <-f.turnDone:
		return
	default:
	}
	if f.keepAlive == nil {
		f.keepAlive = time.NewTicker(keepAliveEvery)
	}
	f.keepAlive.Reset(keepAliveEvery)
	defer f.keepAlive.Stop()
	for since := time.Now(); ; since = time.Now() {
		select {
		case <-f.turnDone:
			f.peer.AddStallTime(time.Since(since))
			return
		case <-f.keepAlive.C:
			f.peer.KeepAlive(time.Since(since), f.pingBuffered())
		}
	}
}

// pingBuffered reports whether the unparsed bytes appear to contain a PING. If a large
// message is buffered, it searches only the most recently read bytes.
func (f *feed) pingBuffered() bool {
	f.parseMu.Lock()
	defer f.parseMu.Unlock()
	b := f.reader.Unparsed()
	return zmtp.HasPing(b[max(len(b)-2*maxRead, 0):])
}

// handleCommand handles PING and PONG, and ignores other commands.
func (f *feed) handleCommand(fr *zmtp.Frames) error {
	if fr.Command == zmtp.CommandPong {
		f.peer.HandlePong(fr.Body)
	}
	if fr.Command != zmtp.CommandPing {
		return nil
	}
	return f.peer.HandlePing(fr.Body)
}

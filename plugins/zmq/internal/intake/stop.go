// SPDX-License-Identifier: Apache-2.0

package intake

import (
	"errors"
	"time"

	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/plugins/zmq/internal/peering"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// errNotReading is the cause for closing a peer whose queue of commands is full.
var errNotReading = errors.New("the peer is not reading")

// Undelivered counts the messages that were lost because of Stop.
type Undelivered struct {
	Messages int   // messages from peers
	Bytes    int64 // size of the messages from peers, including partly received ones
	Loopback int   // messages in the loopback queue
	CutOff   int   // peers whose connection we closed while they may still have been sending
}

// Undelivered counts the messages that were queued at Stop or arrived later. The result
// is final once every Serve call has returned.
func (in *Intake) Undelivered() Undelivered {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.undelivered
}

func (in *Intake) addUndelivered(messages int, bytes int64) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.undelivered.Messages += messages
	in.undelivered.Bytes += bytes
}

// Drain asks the peers to stop sending. Receive continues, and returns io.EOF once each peer has
// disconnected or has sent nothing for the given time, which must be positive. Drain does not block.
func (in *Intake) Drain(patience time.Duration) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.stopped || in.patience > 0 {
		return
	}
	in.patience = patience
	close(in.draining)
	for f := range in.feeds {
		f.askToStop()
	}
	monitor.Signal(in.wake)
}

// askToStop half-closes the connection, which is ZMTP's only way to ask a sender to stop. A requester's
// connection must stay open for replies, so it is only read no further. in.mu must be held.
func (f *feed) askToStop() {
	deadline := time.Now()
	if !f.in.opts.Source.ReplyTo {
		f.peer.Out.CloseWrite()
		deadline = deadline.Add(f.in.patience)
	}
	_ = f.peer.Conn.NetConn().SetReadDeadline(deadline) // fails only if the connection is closed, which also ends the read
}

// awaitsMore reports whether a draining feed should read again, and limits the wait for that read.
// The read may begin as late as delay from now.
func (f *feed) awaitsMore(delay time.Duration) bool {
	f.in.mu.Lock()
	defer f.in.mu.Unlock()
	if f.in.stopped || f.in.opts.Source.ReplyTo {
		return false
	}
	return f.peer.Conn.NetConn().SetReadDeadline(time.Now().Add(delay+f.in.patience)) == nil
}

// drained reports whether Drain was called, and nothing is left to deliver.
func (in *Intake) drained() bool {
	if !monitor.Closed(in.draining) {
		return false
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	return len(in.feeds)+in.loopback.copies.len()+in.loopback.published.len() == 0
}

// Stop ends delivery: Receive returns io.EOF, and later messages are only counted. It
// half-closes each connection, unless Source.ReplyTo is set. Stop does not block, and later
// calls do nothing.
func (in *Intake) Stop() {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.stopped {
		return
	}
	in.stopped = true
	close(in.stopping)
	for f := range in.feeds {
		_ = f.peer.Conn.NetConn().SetReadDeadline(time.Unix(1, 0)) // fails only if the connection is closed, which also ends the read
	}
	for f := in.ready.pop(); f != nil; f = in.ready.pop() {
		if !f.isLoopback {
			f.turnDone <- struct{}{}
		}
	}
	in.undelivered.Loopback = in.loopback.copies.len() + in.loopback.published.len()
	in.loopback.copies, in.loopback.published = fifo{}, fifo{}
}

func (in *Intake) removeFeed(f *feed) {
	in.mu.Lock()
	defer in.mu.Unlock()
	delete(in.feeds, f)
	in.peerCount.Add(-1)
	monitor.Signal(in.wake)
}

// discardRest keeps reading after delivery has ended, and counts the messages until the connection ends. A
// sender that sees our half-close disconnects, but its kernel still sends the buffered
// data. Closing at once would lose that data without counting it.
func (f *feed) discardRest() error {
	if !f.in.opts.Source.ReplyTo {
		f.peer.Out.CloseWrite()
	}
	f.useBudget(nil)
	if err := f.clearDeadline(); err != nil {
		return f.finishDiscard(err)
	}
	for {
		n, bytes, err := f.discardBuffered()
		f.in.addUndelivered(n, bytes)
		if err != nil {
			return err
		}
		if err := f.fill(); err != nil {
			f.in.addUndelivered(0, int64(f.reader.Buffered())) // an incomplete message counts only as bytes
			return f.finishDiscard(err)
		}
	}
}

// clearDeadline removes the read deadline that Drain or Stop set. The lock ensures that they have
// finished setting it.
func (f *feed) clearDeadline() error {
	f.in.mu.Lock()
	defer f.in.mu.Unlock()
	return f.peer.Conn.NetConn().SetReadDeadline(time.Time{})
}

// finishDiscard counts the peer in Undelivered.CutOff if our shutdown closed its
// connection. It returns the result for Serve.
func (f *feed) finishDiscard(err error) error {
	if errors.Is(f.peer.Cause(), peering.ErrClosed) {
		f.in.mu.Lock()
		f.in.undelivered.CutOff++
		f.in.mu.Unlock()
	}
	if f.in.opts.Source.ReplyTo {
		return err
	}
	return nil // the peer disconnected because we stopped
}

// discardBuffered discards the buffered messages and returns their number and size.
func (f *feed) discardBuffered() (messages int, bytes int64, err error) {
	var frames zmtp.Frames
	defer f.reader.Release()
	for {
		ok, err := f.reader.Next(&frames)
		switch {
		case err != nil || !ok:
			return messages, bytes, err
		case frames.Command != "":
			if err := f.handleCommand(&frames); err != nil {
				return messages, bytes, err
			}
		case f.in.wants(frames.List[0]):
			messages++
			bytes += int64(frames.Bytes)
		}
	}
}

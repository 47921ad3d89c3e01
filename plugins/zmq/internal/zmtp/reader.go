// SPDX-License-Identifier: Apache-2.0

package zmtp

import (
	"io"
	"math"

	"github.com/longshore-go/longshore/plugins/internal/slab"
)

// MaxFrames limits the frames in one message, including routing frames.
const MaxFrames = 1024

// A Loan keeps messages from a Reader valid until it is released.
type Loan = slab.Loan

// A Reader reads messages and commands from one connection into pooled memory. It is
// not safe for concurrent use.
//
// Call Fill to read from the connection, then Next until it reports false. The results
// stay valid until Release. To keep them longer, move them to a [Loan] with Lend.
type Reader struct {
	buf        *slab.Buffer
	maxMessage int64
	partial    partialMessage
}

// NewReader returns a reader for nc, whose handshake must be complete. It rejects
// messages larger than maxMessage bytes. On a TCP or Unix connection, an idle reader
// holds no memory.
func NewReader(nc io.Reader, maxMessage int64) *Reader {
	return &Reader{buf: slab.NewBuffer(nc), maxMessage: min(maxMessage, math.MaxInt-1<<20)}
}

// SetMaxRead limits the size of future read buffers to n, clamped between 4 KiB and the
// default, 256 KiB. A buffer still grows to hold a larger message.
func (r *Reader) SetMaxRead(n int) { r.buf.SetMaxSize(n) }

// SetBudget charges the memory for large messages to a shared budget. Call it only
// while no large message is buffered.
func (r *Reader) SetBudget(o BudgetOptions) { r.buf.SetClaim(&claim{BudgetOptions: o}) }

// Buffered returns the number of bytes that were read but not yet returned by Next.
func (r *Reader) Buffered() int { return r.buf.Buffered() }

// Wait blocks until the connection is readable or has ended. It holds memory only for a
// partial message. It obeys the connection's deadline, and the reader stays usable
// after a timeout. If the source cannot be polled, Wait returns at once.
func (r *Reader) Wait() error { return r.buf.Wait() }

// Fill waits for input and reads once. Call it after Next reports false. If the shared
// budget is used up, Fill first waits until it has room. Reads obey the connection's
// deadline.
//
// It returns io.EOF if the peer closed the connection between messages, and
// io.ErrUnexpectedEOF if it did so mid-message. Other errors, such as net.ErrClosed,
// come from the connection.
func (r *Reader) Fill() error { return r.buf.Fill() }

// Lend adds everything that Next returned since the last Lend or Release to l. It stays
// valid until l is released.
func (r *Reader) Lend(l *Loan) { r.buf.Lend(l) }

// Release frees everything that Next returned since the last Lend or Release.
func (r *Reader) Release() { r.buf.Release() }

// Close frees the reader's memory, including messages that were returned but not lent.
// It does not close the connection.
func (r *Reader) Close() {
	r.buf.Close()
	r.partial = partialMessage{}
}

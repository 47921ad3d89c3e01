// SPDX-License-Identifier: Apache-2.0

package slab_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/longshore-go/longshore/plugins/internal/poison"
	"github.com/longshore-go/longshore/plugins/internal/slab"
)

// pieces is a reader that returns at most size() bytes per Read.
type pieces struct {
	rest []byte
	size func() int
}

func (p *pieces) Read(b []byte) (int, error) {
	if len(p.rest) == 0 {
		return 0, io.EOF
	}
	n := copy(b[:min(len(b), p.size())], p.rest)
	p.rest = p.rest[n:]
	return n, nil
}

// record returns a 4-byte length followed by size copies of the byte kind.
func record(kind byte, size int) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(size)), bytes.Repeat([]byte{kind}, size)...)
}

// takeRecord consumes the next record from b. It returns nil if the record is still incomplete.
func takeRecord(b *slab.Buffer) []byte {
	data := b.Bytes()
	if len(data) < 4 {
		return nil
	}
	n := 4 + int(binary.BigEndian.Uint32(data))
	if len(data) < n {
		b.Need(n)
		return nil
	}
	b.Take(n)
	return data[:n:n]
}

// next reads until the next record is complete, and consumes it.
func next(b *slab.Buffer) ([]byte, error) {
	for {
		if r := takeRecord(b); r != nil {
			return r, nil
		}
		if err := b.Fill(); err != nil {
			return nil, err
		}
	}
}

// With random record sizes, read sizes and loans, each record arrives whole and lent bytes never change.
func TestBufferProperty(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		sizes := rapid.SliceOfN(rapid.OneOf(rapid.IntRange(0, 64), rapid.IntRange(0, 5000), rapid.IntRange(0, 600_000)), 1, 60).Draw(t, "sizes")
		rnd := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 1))
		most := rapid.SampledFrom([]int{1, 500, 5000, 1 << 20}).Draw(t, "read")
		var in []byte
		for i, n := range sizes {
			in = append(in, record(byte(i), n)...)
		}
		b := slab.NewBuffer(&pieces{in, func() int { return 1 + rnd.IntN(most) }})
		type lent struct {
			loan slab.Loan
			data []byte
			want []byte
		}
		var open []*lent
		giveBack := func() {
			i := rnd.IntN(len(open))
			if !bytes.Equal(open[i].data, open[i].want) {
				t.Fatal("lent bytes have changed")
			}
			open[i].loan.Release()
			open = append(open[:i], open[i+1:]...)
		}
		for i, n := range sizes {
			got, err := next(b)
			if err != nil || !bytes.Equal(got, record(byte(i), n)) {
				t.Fatalf("record %d of %d bytes: %d bytes, %v", i, n, len(got), err)
			}
			if rnd.IntN(4) == 0 {
				b.Release()
				continue
			}
			l := &lent{data: got, want: bytes.Clone(got)}
			b.Lend(&l.loan)
			if l.loan.Size() != len(got) {
				t.Fatalf("%d bytes are lent, of %d", l.loan.Size(), len(got))
			}
			open = append(open, l)
			if len(open) > 5 {
				giveBack()
			}
		}
		if _, err := next(b); !errors.Is(err, io.EOF) {
			t.Fatal(err)
		}
		b.Close()
		for len(open) > 0 {
			giveBack()
		}
	})
}

// Released bytes are overwritten in builds with the race detector or the poison tag.
func TestBufferPoisons(t *testing.T) {
	b := slab.NewBuffer(bytes.NewReader(append(record('a', 10), record('b', 10)...)))
	first, err := next(b)
	if err != nil {
		t.Fatal(err)
	}
	b.Release()
	second, err := next(b)
	if err != nil {
		t.Fatal(err)
	}
	var l slab.Loan
	b.Lend(&l)
	if second[4] != 'b' {
		t.Error("lent bytes were overwritten")
	}
	l.Release()
	l.Release() // a second Release does nothing
	if got := first[4] == poison.Byte && second[4] == poison.Byte; got != poison.On {
		t.Errorf("%q and %q, poison is %v", first, second, poison.On)
	}
	b.Close()
}

// claim is a fake slab.Claim that records its calls.
type claim struct {
	taken []int64
	fills int
	err   error
}

func (c *claim) Acquire(n int64) error {
	c.taken = append(c.taken, n)
	return c.err
}

func (c *claim) Release() { c.taken = append(c.taken, 0) }

func (c *claim) SetReading(on bool) {
	if on {
		c.fills++
	} else {
		c.fills--
	}
}

// To read a record larger than any pooled slab, the buffer acquires memory from its Claim in steps, then releases it.
// If Acquire fails, Fill returns the error.
func TestBufferAcquiresLargeSlabsThroughItsClaim(t *testing.T) {
	in := append(record('a', 2<<20), record('b', 10)...)
	c := &claim{}
	b := slab.NewBuffer(bytes.NewReader(in))
	b.SetClaim(c)
	for range 2 {
		if _, err := next(b); err != nil {
			t.Fatal(err)
		}
		b.Release()
	}
	last := int64(0)
	for _, n := range c.taken {
		if n > 0 && (n < last || n > 3<<20) {
			t.Errorf("asked for %d after %d", n, last)
		}
		last = max(last, n)
	}
	if last < 2<<20 {
		t.Errorf("asked for %v", c.taken)
	}
	b.Close()
	if c.taken[len(c.taken)-1] != 0 || c.fills != 0 {
		t.Errorf("asked for %v, and fills %d", c.taken, c.fills)
	}
	c = &claim{err: os.ErrDeadlineExceeded}
	b = slab.NewBuffer(bytes.NewReader(in))
	b.SetClaim(c)
	if _, err := next(b); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("error %v", err)
	}
}

// An empty buffer holds no slab while it waits for input. If the peer closes mid-record, the EOF is unexpected.
func TestBufferOfConnection(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	peer, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	ours, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = ours.Close(), l.Close() }()
	b := slab.NewBuffer(ours)
	for _, wait := range []func() error{b.Fill, b.Wait} {
		_ = ours.SetReadDeadline(time.Now().Add(10 * time.Millisecond))
		if err := wait(); !errors.Is(err, os.ErrDeadlineExceeded) || b.HasSlab() {
			t.Errorf("error %v, holds memory: %v", err, b.HasSlab())
		}
	}
	_ = ours.SetReadDeadline(time.Time{})
	if _, err := peer.Write(record('a', 3)[:5]); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(b.Wait(), b.Fill()); err != nil || b.Buffered() != 5 || !b.HasSlab() {
		t.Errorf("%d bytes, %v", b.Buffered(), err)
	}
	_ = peer.Close()
	if _, err := next(b); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("error %v", err)
	}
	b.Close()
	if b.HasSlab() || b.Buffered() != 0 {
		t.Error("closed, and holds memory")
	}
}

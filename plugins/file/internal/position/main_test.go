// SPDX-License-Identifier: Apache-2.0

package position

import (
	"errors"
	"io"
	"slices"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

var errFull = errors.New("no space left on device")

// fakeDisk is an in-memory disk whose writes can fail.
type fakeDisk struct {
	bytes  []byte
	synced []byte // what a power failure would leave
	last   write
	writes int
	fail   int  // number of upcoming writes that fail
	short  int  // bytes that a failing write still writes
	failed bool // whether the last write failed
	closed bool
}

// write records the bytes before and after one write.
type write struct {
	at       int
	old, now []byte
}

func (m *fakeDisk) ReadAt(p []byte, at int64) (int, error) {
	if at >= int64(len(m.bytes)) {
		return 0, io.EOF
	}
	n := copy(p, m.bytes[at:])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (m *fakeDisk) WriteAt(p []byte, at int64) (int, error) {
	m.writes++
	var err error
	m.failed = m.fail > 0
	if m.failed {
		m.fail--
		p, err = p[:min(len(p)-1, m.short)], errFull
	}
	if need := int(at) + len(p); need > len(m.bytes) {
		m.bytes = append(m.bytes, make([]byte, need-len(m.bytes))...)
	}
	region := m.bytes[at:][:len(p)]
	m.last = write{int(at), slices.Clone(region), slices.Clone(p)}
	return copy(region, p), err
}

func (m *fakeDisk) Truncate(n int64) error {
	m.bytes = m.bytes[:min(int(n), len(m.bytes))]
	return nil
}

func (m *fakeDisk) Sync() error {
	m.synced = slices.Clone(m.bytes)
	return nil
}

func (m *fakeDisk) Close() error { m.closed = true; return nil }

// clone returns the disk as another process would find it.
func (m *fakeDisk) clone() *fakeDisk { return &fakeDisk{bytes: slices.Clone(m.bytes)} }

// torn returns a copy of the disk with only part of the last write. If first is true, the copy has the first
// n bytes of that write. Otherwise it has the remaining bytes.
func (m *fakeDisk) torn(n int, first bool) *fakeDisk {
	d := m.clone()
	n = min(n, len(m.last.now))
	if first {
		copy(d.bytes[m.last.at+n:], m.last.old[n:])
	} else {
		copy(d.bytes[m.last.at:], m.last.old[:n])
	}
	return d
}

func mustOpen(t interface {
	Helper()
	Fatal(...any)
}, d positionFile) *Tracker {
	t.Helper()
	tr, err := open(d, "test.pos")
	if err != nil {
		t.Fatal(err)
	}
	return tr
}

// stream returns n record references that span several segments.
func stream(n int) []RecordRef {
	s := make([]RecordRef, n)
	p := Place{Created: 1_790_000_000_000, Offset: 128}
	for i := range s {
		s[i] = RecordRef{Place: p, Sequence: uint64(i + 1), Time: p.Created + int64(i)}
		p.Offset += int64(40 + i*i%5000)
		if i%97 == 96 {
			p = Place{Created: p.Created + 3_600_000, Offset: 128}
		}
	}
	return s
}

// pending returns the tracker's unsettled records with their attempts.
func pending(t *Tracker) []savedEntry {
	var all []savedEntry
	for e := t.list.first; e != nil; e = e.next {
		all = append(all, savedEntry{e.Place, e.Attempt})
	}
	return all
}

func acks(es ...*Entry) []Verdict {
	var vs []Verdict
	for _, e := range es {
		vs = append(vs, Verdict{Entry: e})
	}
	return vs
}

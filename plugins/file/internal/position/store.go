// SPDX-License-Identifier: Apache-2.0

package position

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"

	"github.com/longshore-go/longshore/internal/base/filelock"
	"github.com/longshore-go/longshore/internal/base/osfile"
)

// minLogSize is the minimum space, in bytes, for changes after a snapshot.
const minLogSize = 64 << 10

// positionFile is the storage for a position. Tests replace it with a fake.
type positionFile interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	Truncate(size int64) error
	Sync() error
}

// store writes to a position file. The file has two areas, called slots, that each hold
// a snapshot followed by a log of changes. Changes go to the newer slot, the active
// one. A new snapshot goes to the other slot, which then becomes active.
type store struct {
	disk       positionFile
	path       string
	activeSlot int    // 0 or 1: the slot with the newer snapshot
	counter    uint64 // serial number of the newer snapshot; 0 if nothing is saved
	end        int    // bytes used in the active slot
	limit      int    // capacity of the active slot; 0 until this store writes a snapshot
}

// openFile opens and locks a position file, creating it if necessary.
func openFile(groupsDir, group, name, owner string) (*os.File, error) {
	dir := filepath.Join(groupsDir, escapeName(group))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("create group position directory: %w", err)
	}
	path := filepath.Join(dir, fileName(name))
	f, err := osfile.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, fmt.Errorf("open position: %w", err)
	}
	if err := lockAndInitFile(f, group, name, owner); err != nil {
		f.Close() //nolint:errcheck // nothing was written
		return nil, err
	}
	return f, nil
}

// lockAndInitFile locks f, writes or verifies its header, and records this process in
// it as the lock holder.
func lockAndInitFile(f *os.File, group, name, owner string) error {
	switch err := filelock.Try(f, filelock.Exclusive); {
	case errors.Is(err, filelock.ErrLocked):
		return &LockedError{Path: f.Name(), Group: group, Name: name, Holder: readHolder(f)}
	case err != nil:
		return fmt.Errorf("lock position %s: %w", f.Name(), err)
	}
	if err := initHead(f, f.Name(), group, name); err != nil {
		return err
	}
	holder := strconv.Itoa(os.Getpid()) + " " + owner
	if _, err := f.WriteAt(appendString(nil, holder[:min(len(holder), 500)]), holderOffset); err != nil {
		return ioError("write", f.Name(), err)
	}
	return nil
}

// initHead writes the header, which names the group and subscription, to a new position
// file. In an existing file it checks that the header has those names.
func initHead(f *os.File, path, group, name string) error {
	head := make([]byte, slotsOffset+1)
	n, err := f.ReadAt(head, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return ioError("read", path, err)
	}
	head = head[:min(n, holderOffset)]
	if n <= slotsOffset && allZero(head) {
		if _, err := f.WriteAt(appendHead(nil, group, name), 0); err != nil {
			if truncErr := f.Truncate(0); truncErr != nil {
				err = errors.Join(err, truncErr)
			}
			return ioError("write", path, err)
		}
		return nil
	}
	storedGroup, storedName, reason := readHead(head)
	switch {
	case reason != "":
		return corruptError(path, reason)
	case storedGroup != group || storedName != name:
		return &CorruptError{
			Path:   path,
			Reason: fmt.Sprintf("it is the position of group %q and subscription %q", storedGroup, storedName),
			Fix:    "the file system is case-insensitive; use names that differ in more than case",
		}
	}
	return nil
}

// load decodes both of the file's slots (see [store]) and returns the state in the
// newer valid one. It returns nil if nothing has been saved.
func (s *store) load() (*state, error) {
	var best *slot
	empty := true
	for i := range 2 {
		b, err := s.readSlot(i)
		if err != nil {
			return nil, ioError("read", s.path, err)
		}
		empty = empty && allZero(b) // treat zeros as empty: a power failure can leave them instead of the first snapshot
		found, err := decodeSlot(b)
		if err != nil {
			return nil, corruptError(s.path, err.Error())
		}
		if found != nil && (best == nil || found.counter > best.counter) {
			best, s.activeSlot, s.counter, s.end = found, i, found.counter, found.end
		}
	}
	if empty {
		return nil, nil
	}
	if best == nil {
		return nil, corruptError(s.path, "checksum mismatch in both slots")
	}
	return &best.state, nil
}

// readSlot returns the bytes of slot i, which is 0 or 1 (see [store]). It first reads
// the snapshot's length, which determines how much more to read.
func (s *store) readSlot(i int) ([]byte, error) {
	at := int64(slotsOffset + i*slotSize)
	b := make([]byte, slotHeadLen)
	for {
		n, err := s.disk.ReadAt(b, at)
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
		if n < slotHeadLen || len(b) > slotHeadLen {
			return b[:n], nil
		}
		b = make([]byte, slotCapacity(slotHeadLen+int(min(slotSize, binary.BigEndian.Uint32(b[12:])))))
	}
}

// slotCapacity returns how many bytes a snapshot and its later changes can take
// together. n is the length of the snapshot, including the fixed fields before it.
func slotCapacity(n int) int { return min(slotSize, n+max(minLogSize, n)) }

func allZero(b []byte) bool { return len(bytes.Trim(b, "\x00")) == 0 }

// fits reports whether n more bytes of changes fit after the current snapshot.
func (s *store) fits(n int) bool { return s.counter > 0 && s.end+n <= s.limit }

// append writes encoded changes, with their checksums, after the current snapshot and
// its earlier changes.
func (s *store) append(b []byte) error {
	if err := s.write(b, s.activeSlot, s.end); err != nil {
		return err
	}
	s.end += len(b)
	return nil
}

// switchSlot writes a snapshot to the slot that is not in use (see [store]), makes that
// slot active and returns the snapshot's checksum. b holds slotHeadLen bytes for
// switchSlot to fill in, followed by the snapshot.
func (s *store) switchSlot(b []byte) (sum uint32, err error) {
	to := 0
	if s.counter > 0 {
		to = 1 - s.activeSlot
	}
	sum = fillSlotHead(b, s.counter+1)
	if err := s.write(b, to, 0); err != nil {
		if s.counter == 0 {
			// Remove a partly written first snapshot, or the next Open would report a corrupt file.
			err = errors.Join(err, s.disk.Truncate(slotsOffset))
		}
		return 0, err
	}
	s.activeSlot, s.counter, s.end = to, s.counter+1, len(b)
	s.limit = slotCapacity(len(b))
	return sum, nil
}

func (s *store) sync() error {
	if err := s.disk.Sync(); err != nil {
		return ioError("sync", s.path, err)
	}
	return nil
}

func (s *store) write(b []byte, slot, at int) error {
	if _, err := s.disk.WriteAt(b, int64(slotsOffset+slot*slotSize+at)); err != nil {
		return ioError("write", s.path, err)
	}
	return nil
}

// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/longshore-go/longshore/host/internal/erasure"
)

// This file finds the unused bytes in the pages of SQLite's file format, which is stable and is
// described at https://sqlite.org/fileformat2.html.

// The first byte of a b-tree page.
const (
	interiorIndexPage = 2
	interiorTablePage = 5
	leafIndexPage     = 10
	leafTablePage     = 13
)

// Offsets in the file's header.
const (
	reservedBytesAt = 20
	pageCountAt     = 28
	firstTrunkAt    = 32
	autoVacuumAt    = 52
)

// maxScrubbedPages is the size, 128 GiB by default, below which the first byte tells a b-tree page
// from an overflow page. That starts with a page number.
const maxScrubbedPages = interiorIndexPage << 24

var errUnusualFile = fmt.Errorf("%w, which are too large or use auto_vacuum or reserved bytes: stop the service, and run VACUUM with sqlite3", erasure.ErrBytesRemain)

// pageCleaner zeroes unused bytes, in one transaction.
type pageCleaner struct {
	read    func(n uint32) ([]byte, error)
	changed func(owner, n uint32, page []byte) error
	count   uint32 // of the file's pages
}

// cleanPages zeroes the unused bytes in copies of some pages, which must be sorted. It calls changed
// for each page that had others. An overflow page is cleaned with its owner, the b-tree page that
// refers to it. Every other page is its own owner.
func cleanPages(read func(n uint32) ([]byte, error), pages []uint32, changed func(owner, n uint32, page []byte) error) error {
	header, err := read(1)
	if err != nil {
		return err
	}
	c := pageCleaner{read, changed, uint32At(header, pageCountAt)}
	if header[reservedBytesAt] != 0 || uint32At(header, autoVacuumAt) != 0 || c.count >= maxScrubbedPages {
		return errUnusualFile
	}
	free, err := c.freePages(uint32At(header, firstTrunkAt), pages[0], pages[len(pages)-1])
	if err != nil {
		return err
	}
	for _, n := range pages {
		if n > c.count { // the file has been vacuumed
			break
		}
		if used, ok := free[n]; ok {
			err = c.cleanTail(n, n, used)
		} else {
			err = c.cleanTree(n)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// freePages returns the free pages from low to high, with the number of bytes that each still
// uses. Those are the trunks, which list the others.
func (c pageCleaner) freePages(trunk, low, high uint32) (map[uint32]int, error) {
	free := make(map[uint32]int)
	for trunks := uint32(0); trunk != 0; trunks++ {
		page, err := c.page(trunk)
		if err != nil {
			return nil, err
		}
		leaves := uint32At(page, 4)
		if leaves > uint32(len(page)/4-2) || trunks > c.count {
			return nil, errCorrupt
		}
		used := 8 + 4*int(leaves)
		free[trunk] = used
		for at := 8; at < used; at += 4 {
			if leaf := uint32At(page, at); leaf >= low && leaf <= high {
				free[leaf] = 0
			}
		}
		trunk = uint32At(page, 0)
	}
	return free, nil
}

func (c pageCleaner) page(n uint32) ([]byte, error) {
	if n < 2 || n > c.count {
		return nil, errCorrupt
	}
	return c.read(n)
}

// cleanTail zeroes all but the first bytes of a page.
func (c pageCleaner) cleanTail(owner, n uint32, used int) error {
	page, err := c.page(n)
	if err != nil || !zero(page[used:]) {
		return err
	}
	return c.changed(owner, n, page)
}

// cleanTree cleans a page that is in use, if it belongs to a b-tree.
func (c pageCleaner) cleanTree(n uint32) error {
	page, err := c.page(n)
	if err != nil {
		return err
	}
	var pointers int // where the offsets of the cells start
	switch page[0] {
	case leafIndexPage, leafTablePage:
		pointers = 8
	case interiorIndexPage, interiorTablePage:
		pointers = 12
	default:
		return nil
	}
	gap := pointers + 2*uint16At(page, 3)
	content := (uint16At(page, 5)-1)&0xffff + 1 // 0 stands for 65536
	if gap > content || content > len(page) {
		return errCorrupt
	}
	for at := pointers; at < gap; at += 2 {
		cell := uint16At(page, at)
		if cell < content || cell >= len(page) {
			return errCorrupt
		}
		if err := c.cleanOverflow(n, page, page[cell:]); err != nil {
			return err
		}
	}
	// The free blocks form a list. Holes of up to three bytes are not in it, and stay as they are.
	dirty := zero(page[gap:content])
	for block, end := uint16At(page, 1), content; block != 0; block = uint16At(page, block) {
		if block < end || block+4 > len(page) {
			return errCorrupt
		}
		end = block + uint16At(page, block+2)
		if end < block+4 || end > len(page) {
			return errCorrupt
		}
		dirty = zero(page[block+4:end]) || dirty
	}
	if !dirty {
		return nil
	}
	return c.changed(n, n, page)
}

// cleanOverflow cleans the last overflow page of a cell, if it has any. The others are full.
func (c pageCleaner) cleanOverflow(owner uint32, page, cell []byte) error {
	size := len(page)
	maxLocal, minLocal := (size-12)*64/255-23, (size-12)*32/255-23
	var payload int
	switch page[0] {
	case interiorTablePage:
		return nil
	case interiorIndexPage:
		payload, cell = varint(cell[min(4, len(cell)):])
	case leafIndexPage:
		payload, cell = varint(cell)
	case leafTablePage:
		payload, cell = varint(cell)
		_, cell = varint(cell) // the row ID
		maxLocal = size - 35
	}
	if payload <= maxLocal {
		return nil
	}
	perPage := size - 4
	local := minLocal + (payload-minLocal)%perPage
	if local > maxLocal {
		local = minLocal
	}
	if local+4 > len(cell) || payload/perPage > int(c.count) {
		return errCorrupt
	}
	next, left := uint32At(cell, local), payload-local
	for ; left > 0; left -= perPage {
		n := next
		overflow, err := c.page(n)
		if err != nil {
			return err
		}
		next = uint32At(overflow, 0)
		if left < perPage && next != 0 {
			return errCorrupt
		}
		if left < perPage {
			return c.cleanTail(owner, n, 4+left)
		}
	}
	return nil
}

// zero clears b, and reports whether that has changed it.
func zero(b []byte) bool {
	dirty := bytes.Count(b, []byte{0}) < len(b)
	clear(b)
	return dirty
}

// varint reads a number in SQLite's encoding, whose ninth byte has eight bits.
func varint(b []byte) (v int, rest []byte) {
	for i, c := range b {
		if i == 8 {
			return v<<8 | int(c), b[i+1:]
		}
		v = v<<7 | int(c&0x7f)
		if c < 0x80 {
			return v, b[i+1:]
		}
	}
	return v, nil
}

func uint16At(b []byte, at int) int    { return int(binary.BigEndian.Uint16(b[at:])) }
func uint32At(b []byte, at int) uint32 { return binary.BigEndian.Uint32(b[at:]) }

// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
)

// Record types of a queue's journal, with their fields.
const (
	opQueue   = 'q' // the first record; holds the identity prefix and the queue name
	opPut     = 'p' // a publish; holds the sequence number, publish time, due time and message
	opDeliver = 't' // a delivery; holds the sequence number
	opRequeue = 'b' // a delayed requeue; holds the sequence number and due time
	opRemove  = 'd' // a removal; holds the sequence number
)

// maxRecordSize exceeds the size of any message. A longer record means a corrupt file.
const maxRecordSize = maxMessageSize

// journal is the append-only file of one queue. Each record starts with its length and
// checksum, and is written in one call, so a killed process leaves at most one torn
// record. The file is not synced and may not survive a machine crash.
type journal struct {
	f    *os.File
	size int64 // bytes of complete records
}

// openJournal opens or creates the file and calls visit for each record. It truncates a
// torn record at the end.
func openJournal(path string, visit func(op byte, body []byte) error) (j *journal, err error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = f.Close()
		}
	}()
	j = &journal{f: f}
	r := bufio.NewReaderSize(f, 1<<16)
	for {
		record, err := readRecord(r)
		if err != nil {
			break
		}
		if err := visit(record[0], record[1:]); err != nil {
			return nil, fmt.Errorf("%s at byte %d: %w", path, j.size, err)
		}
		j.size += int64(8 + len(record))
	}
	return j, f.Truncate(j.size)
}

func readRecord(r io.Reader) ([]byte, error) {
	var head [8]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(head[:4])
	if n == 0 || n > maxRecordSize {
		return nil, errors.New("a record without a length")
	}
	record := make([]byte, n)
	if _, err := io.ReadFull(r, record); err != nil {
		return nil, err
	}
	if crc32.ChecksumIEEE(record) != binary.BigEndian.Uint32(head[4:]) {
		return nil, errors.New("a record with a wrong checksum")
	}
	return record, nil
}

func appendRecord(dst []byte, op byte, numbers []uint64, rest []byte) []byte {
	start := len(dst)
	dst = append(dst, 0, 0, 0, 0, 0, 0, 0, 0, op)
	for _, n := range numbers {
		dst = binary.BigEndian.AppendUint64(dst, n)
	}
	dst = append(dst, rest...)
	body := dst[start+8:]
	binary.BigEndian.PutUint32(dst[start:], uint32(len(body)))
	binary.BigEndian.PutUint32(dst[start+4:], crc32.ChecksumIEEE(body))
	return dst
}

// write appends records to the file. On error it truncates the partial write.
func (j *journal) write(records []byte) error {
	if _, err := j.f.WriteAt(records, j.size); err != nil {
		return errors.Join(err, j.f.Truncate(j.size))
	}
	j.size += int64(len(records))
	return nil
}

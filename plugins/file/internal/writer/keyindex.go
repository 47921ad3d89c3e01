// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"

	"github.com/longshore-go/longshore/internal/base/osfile"
	"github.com/longshore-go/longshore/plugins/file/internal/format"
	"github.com/longshore-go/longshore/plugins/file/internal/segment"
)

// keyIndexSuffix is appended to a stream's path to name the file that stores its
// [keyIndex].
const keyIndexSuffix = ".keys"

const (
	keyIndexMagic = "longshore keys 1"
	// digestSpan is how many bytes of the stream file, ending at keyIndex.offset, are
	// hashed to check that an index still matches that file.
	digestSpan = 4096
	// These are the lengths of the fields before and after the list of keys.
	keyIndexHeadLen = len(keyIndexMagic) + 8 + 8 + sha256.Size + 8 + 8 + 4
	keyIndexTailLen = 4
	// keyEntryLen is the length of a key entry without its name.
	keyEntryLen = 1 + 8 + 8 + 2 + 1
	// maxKeyIndexSize limits the size of an index to load: about eight million keys.
	maxKeyIndexSize = 1 << 30
)

// keyIndex is the contents of the .keys file. It lists the latest sequence of every
// key, as of one offset in one of the stream's files (a segment).
//
// Without it, [Open] would have to scan a stream that has rotated files, or more keys
// than one [format.Beacon] can list. Integers are big endian:
//
//	magic, 16 bytes
//	u64 creation time of the segment
//	u64 offset in the segment
//	SHA-256 of up to 4096 bytes before the offset
//	u64 creation time and u64 size of the previous segment; 0 unless saved by a rotation
//	u32 number of keys, then for each key:
//	  u8 length, name, u64 sequence, u64 time, u16 last checksum, u8 1 if in this segment
//	u32 CRC-32C of all preceding bytes
type keyIndex struct {
	created     int64
	offset      int64
	digest      [sha256.Size]byte
	prevCreated int64
	prevSize    int64
	keys        []key
}

// errNotKeyIndex reports an invalid key index. Open then scans the files instead.
var errNotKeyIndex = errors.New("not a key index")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (ix *keyIndex) encode() []byte {
	b := []byte(keyIndexMagic)
	b = binary.BigEndian.AppendUint64(b, uint64(ix.created))
	b = binary.BigEndian.AppendUint64(b, uint64(ix.offset))
	b = append(b, ix.digest[:]...)
	b = binary.BigEndian.AppendUint64(b, uint64(ix.prevCreated))
	b = binary.BigEndian.AppendUint64(b, uint64(ix.prevSize))
	b = binary.BigEndian.AppendUint32(b, uint32(len(ix.keys)))
	for _, k := range ix.keys {
		b = append(b, byte(len(k.name)))
		b = append(b, k.name...)
		b = binary.BigEndian.AppendUint64(b, k.sequence)
		b = binary.BigEndian.AppendUint64(b, uint64(k.time))
		b = binary.BigEndian.AppendUint16(b, k.lastChecksum)
		if k.inActiveFile {
			b = append(b, 1)
		} else {
			b = append(b, 0)
		}
	}
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func parseKeyIndex(b []byte) (*keyIndex, error) {
	if len(b) < keyIndexHeadLen+keyIndexTailLen || !bytes.HasPrefix(b, []byte(keyIndexMagic)) {
		return nil, errNotKeyIndex
	}
	body := b[:len(b)-keyIndexTailLen]
	if crc32.Checksum(body, castagnoli) != binary.BigEndian.Uint32(b[len(body):]) {
		return nil, errNotKeyIndex
	}
	at := body[len(keyIndexMagic):]
	number := func() int64 {
		n := int64(binary.BigEndian.Uint64(at))
		at = at[8:]
		return n
	}
	ix := &keyIndex{}
	ix.created, ix.offset = number(), number()
	at = at[copy(ix.digest[:], at):]
	ix.prevCreated, ix.prevSize = number(), number()
	count := binary.BigEndian.Uint32(at)
	at = at[4:]
	if ix.offset < format.HeaderSize || int64(count)*(keyEntryLen+1) > int64(len(at)) {
		return nil, errNotKeyIndex
	}
	ix.keys = make([]key, 0, count)
	for range count {
		if len(at) < keyEntryLen || len(at) < keyEntryLen+int(at[0]) {
			return nil, errNotKeyIndex
		}
		name := string(at[1 : 1+at[0]])
		if !format.ValidKey(name) {
			return nil, errNotKeyIndex
		}
		at = at[1+len(name):]
		k := key{name: name, sequence: uint64(number()), time: number()}
		k.lastChecksum, k.inActiveFile = binary.BigEndian.Uint16(at), at[2] == 1
		at = at[3:]
		ix.keys = append(ix.keys, k)
	}
	if len(at) > 0 {
		return nil, errNotKeyIndex
	}
	return ix, nil
}

// looksLikeKeyIndex checks a file's magic number, and that the file size is plausible
// for its number of keys. This avoids loading a large unrelated file.
func looksLikeKeyIndex(f io.ReaderAt, size int64) bool {
	var head [keyIndexHeadLen]byte
	if _, err := f.ReadAt(head[:], 0); err != nil || !bytes.HasPrefix(head[:], []byte(keyIndexMagic)) {
		return false
	}
	count := int64(binary.BigEndian.Uint32(head[keyIndexHeadLen-4:]))
	keys := size - int64(keyIndexHeadLen) - keyIndexTailLen
	return size <= maxKeyIndexSize && count*(keyEntryLen+1) <= keys && keys <= count*(keyEntryLen+format.MaxKey)
}

func readKeyIndex(path string) (*keyIndex, error) {
	f, err := segment.OpenRegular(path, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	fi, err := f.Stat()
	if err == nil && !looksLikeKeyIndex(f, fi.Size()) {
		err = errNotKeyIndex
	}
	var b []byte
	if err == nil {
		b = make([]byte, fi.Size())
		_, err = io.ReadFull(f, b)
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	return parseKeyIndex(b)
}

// replaceKeyIndex atomically replaces the key index at path. It refuses to overwrite an
// unrelated file. It does overwrite a file that starts with zeros, which a power
// failure can leave.
func replaceKeyIndex(path string, b []byte, sync bool) error {
	for _, p := range []string{path, path + nextFileSuffix} {
		prefix, err := readPrefix(p, len(keyIndexMagic))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if !bytes.HasPrefix([]byte(keyIndexMagic), bytes.TrimRight(prefix, "\x00")) {
			return &NameTakenError{Path: p}
		}
	}
	if err := removeIfExists(path + nextFileSuffix); err != nil {
		return err
	}
	if err := writeNewFile(path+nextFileSuffix, b, nil, sync); err != nil {
		return err
	}
	return osfile.Rename(path+nextFileSuffix, path)
}

// readPrefix reads up to n bytes from the start of a file. It returns a *NameTakenError
// if path is not a regular file.
func readPrefix(path string, n int) ([]byte, error) {
	f, err := segment.OpenRegular(path, os.O_RDONLY)
	if errors.As(err, new(*segment.NotStreamError)) {
		return nil, &NameTakenError{Path: path}
	}
	if err != nil {
		return nil, err
	}
	b, err := io.ReadAll(io.LimitReader(f, int64(n)))
	return b, errors.Join(err, f.Close())
}

// digest returns the SHA-256 of up to digestSpan bytes before offset.
func digest(f io.ReaderAt, offset int64) ([sha256.Size]byte, error) {
	b := make([]byte, min(offset, digestSpan))
	if _, err := f.ReadAt(b, offset-int64(len(b))); err != nil {
		return [sha256.Size]byte{}, fmt.Errorf("read the bytes before offset %d: %w", offset, err)
	}
	return sha256.Sum256(b), nil
}

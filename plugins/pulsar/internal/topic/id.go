// SPDX-License-Identifier: Apache-2.0

package topic

import (
	"encoding/binary"
	"math"
	"strconv"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/internal/fault"
)

// NoBatch is the batch index of an unbatched message.
const NoBatch = -1

// ID is the id of a message within its topic.
type ID struct {
	Ledger    int64
	Entry     int64
	Partition int32 // NoPartition if the topic is not partitioned
	Batch     int32 // the index within a batch, or NoBatch
}

// String returns "ledger:entry:partition", plus ":index" for a batched message.
func (id ID) String() string { return string(id.AppendText(nil)) }

// AppendText appends the ID in the format of String.
func (id ID) AppendText(dst []byte) []byte {
	dst = strconv.AppendInt(dst, id.Ledger, 10)
	dst = strconv.AppendInt(append(dst, ':'), id.Entry, 10)
	dst = strconv.AppendInt(append(dst, ':'), int64(id.Partition), 10)
	if id.Batch >= 0 {
		dst = strconv.AppendInt(append(dst, ':'), int64(id.Batch), 10)
	}
	return dst
}

// ParseID parses an ID in the format of String.
func ParseID(s string) (ID, error) {
	parts := strings.Split(s, ":")
	if len(parts) < 3 || len(parts) > 4 {
		return ID{}, noID(s)
	}
	numbers := [4]int64{3: NoBatch}
	for i, part := range parts {
		n, err := strconv.ParseInt(part, 10, 64)
		if err != nil || strconv.FormatInt(n, 10) != part { // the comparison rejects a plus sign or a leading zero
			return ID{}, noID(s)
		}
		numbers[i] = n
	}
	id, ok := makeID(numbers)
	if !ok || len(parts) == 4 && id.Batch == NoBatch {
		return ID{}, noID(s)
	}
	return id, nil
}

// makeID builds an ID from ledger, entry, partition and batch index. It reports false if one is out of range.
func makeID(n [4]int64) (ID, bool) {
	ok := n[0] >= 0 && n[1] >= 0 &&
		n[2] >= NoPartition && n[2] <= math.MaxInt32 && n[3] >= NoBatch && n[3] <= math.MaxInt32
	return ID{Ledger: n[0], Entry: n[1], Partition: int32(n[2]), Batch: int32(n[3])}, ok
}

func noID(s string) *core.Fault {
	f := fault.Permanent(core.FaultInvalid, "%s is not a message id", fault.DisplayName(s))
	f.Diagnostics = []core.Diagnostic{{Fix: "write ledger:entry:partition, followed by :index for a batched message"}}
	return f
}

// positionVersion is the first byte of a position. It must change if the layout changes.
const positionVersion = 1

// OriginFormat shows a position as ledger:entry:partition:index.
const OriginFormat = "{skip:1}message ID {varint}:{varint}:{varint}:{varint}"

// MaxPosition is the maximum size of a position without its topic name.
const MaxPosition = 1 + 4*binary.MaxVarintLen64

// AppendPosition appends a message's position, which is unique across topics. base is the
// full topic name without a partition suffix.
func AppendPosition(dst []byte, base string, id ID) []byte {
	dst = AppendID(append(dst, positionVersion), id)
	return append(dst, base...)
}

// DecodePosition returns the partition and id in a position.
func DecodePosition(position []byte) (Name, ID, error) {
	refuse := func(reason string) (Name, ID, error) {
		f := fault.Permanent(core.FaultInvalid, "invalid Pulsar position: %s", reason)
		f.Diagnostics = []core.Diagnostic{{Fix: "use the position of a delivery of this subscription"}}
		return Name{}, ID{}, f
	}
	if len(position) == 0 || position[0] != positionVersion {
		return refuse("its version is unknown")
	}
	id, rest, ok := CutID(position[1:])
	if !ok {
		return refuse("its id cannot be read")
	}
	n, err := ParseListed(string(rest))
	if err != nil || n.Partition != NoPartition || n.String() != string(rest) {
		return refuse("its topic cannot be read")
	}
	return n.At(int(id.Partition)), id, nil
}

// AppendID appends the binary form of id, which CutID decodes.
func AppendID(dst []byte, id ID) []byte {
	for _, n := range [...]int64{id.Ledger, id.Entry, int64(id.Partition), int64(id.Batch)} {
		dst = binary.AppendVarint(dst, n)
	}
	return dst
}

// CutID decodes an ID from the start of b, and returns the remaining bytes.
func CutID(b []byte) (id ID, rest []byte, ok bool) {
	var numbers [4]int64
	for i := range numbers {
		n, size := binary.Varint(b)
		if size <= 0 {
			return ID{}, nil, false
		}
		numbers[i], b = n, b[size:]
	}
	id, ok = makeID(numbers)
	return id, b, ok
}

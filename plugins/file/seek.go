// SPDX-License-Identifier: Apache-2.0

package file

import (
	"encoding/binary"
	"fmt"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file/internal/reader"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

// A delivery's position is encoded as a version byte and three 8-byte integers: the
// file's creation time, the record's offset and the record's sequence number. Seek also
// accepts a position in the syntax of the start option, such as "sequence 7".
const (
	positionVersion = 1
	positionLen     = 1 + 3*8
	originFormat    = "{skip:1}{skip:8}offset {uint:8}, sequence {uint:8}"
)

// recordPosition is a decoded delivery position.
type recordPosition struct {
	at       reader.Place
	sequence uint64
}

func appendPosition(dst []byte, r *reader.Record) []byte {
	dst = append(dst, positionVersion)
	dst = binary.BigEndian.AppendUint64(dst, uint64(r.At.Created))
	dst = binary.BigEndian.AppendUint64(dst, uint64(r.At.Offset))
	return binary.BigEndian.AppendUint64(dst, r.Sequence)
}

// parsePosition decodes a position that appendPosition encoded. It reports false if b
// is not one.
func parsePosition(b []byte) (recordPosition, bool) {
	if len(b) != positionLen || b[0] != positionVersion {
		return recordPosition{}, false
	}
	p := recordPosition{
		at: reader.Place{
			Created: int64(binary.BigEndian.Uint64(b[1:])),
			Offset:  int64(binary.BigEndian.Uint64(b[9:])),
		},
		sequence: binary.BigEndian.Uint64(b[17:]),
	}
	return p, p.at.Created >= 0 && p.at.Offset >= 0
}

// startOf converts s to a reader.Start, using defaultKind if s is unset.
func startOf(s settings.Start, defaultKind reader.StartKind) reader.Start {
	switch s.Kind() {
	case settings.StartBeginning:
		return reader.Start{Kind: reader.Beginning}
	case settings.StartEnd:
		return reader.Start{Kind: reader.End}
	case settings.StartSequence:
		return reader.Start{Kind: reader.Sequence, Sequence: s.Number()}
	case settings.StartTime:
		return reader.Start{Kind: reader.Time, Time: s.Millis()}
	default:
		return reader.Start{Kind: defaultKind}
	}
}

// startOfSeekTarget converts a seek target to a reader.Start. If the target is a delivery's
// position, it also returns that position for the caller to verify.
func startOfSeekTarget(to pluginapi.Position, name string) (reader.Start, *recordPosition, error) {
	switch to.Kind {
	case pluginapi.PositionBeginning:
		return reader.Start{Kind: reader.Beginning}, nil, nil
	case pluginapi.PositionEnd:
		return reader.Start{Kind: reader.End}, nil, nil
	case pluginapi.PositionTime:
		return reader.Start{Kind: reader.Time, Time: to.Time.UnixMilli()}, nil, nil
	}
	if p, ok := parsePosition(to.Value); ok {
		return reader.Start{Kind: reader.At, At: p.at}, &p, nil
	}
	s, err := settings.ParseStart(string(to.Value))
	switch {
	case err != nil:
		return reader.Start{}, nil, badPositionFault("it is neither the position of a delivery nor a start", "use the position of a delivery, or a start such as \"sequence 7\"")
	case s.Kind() == settings.StartSequence && !isExactKey(name):
		return reader.Start{}, nil, badPositionFault("sequences are counted per key, and "+quoteName(name)+" reads several", "seek to a time")
	}
	return startOf(s, reader.Beginning), nil, nil
}

// badPositionFault returns the fault for an invalid seek target.
func badPositionFault(message, fix string) *core.Fault {
	return &core.Fault{
		Code:        core.FaultInvalid,
		Message:     "seek",
		Diagnostics: []core.Diagnostic{{Path: "position", Message: message, Fix: fix}},
	}
}

// String formats the position for error messages.
func (p recordPosition) String() string {
	return fmt.Sprintf("sequence %d at offset %d", p.sequence, p.at.Offset)
}

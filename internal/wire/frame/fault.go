// SPDX-License-Identifier: Apache-2.0

package frame

import (
	"time"

	"github.com/longshore-go/longshore/core"
)

// maxDiagnostics bounds the memory of a decoded fault. Further diagnostics are skipped.
const maxDiagnostics = 64

func sizeFault(f *core.Fault) int {
	n := sizeUint(uint64(f.Code)) + sizeBytes(len(f.Message)) + sizeBool(f.Transient) + sizeUint(uint64(f.RetryAfter))
	for i := range f.Diagnostics {
		n += sizeMessage(sizeDiagnostic(&f.Diagnostics[i]))
	}
	return n
}

func sizeDiagnostic(d *core.Diagnostic) int {
	return sizeBytes(len(d.Path)) + sizeBytes(len(d.Message)) + sizeBytes(len(d.Fix))
}

// sizeFaultField returns the encoded size of a fault field, which is 0 for a nil fault.
func sizeFaultField(f *core.Fault) int {
	if f == nil {
		return 0
	}
	return sizeMessage(sizeFault(f))
}

// appendFault appends a fault field. It appends nothing for a nil fault.
func appendFault(b []byte, field byte, f *core.Fault) []byte {
	if f == nil {
		return b
	}
	b = appendLength(b, field, sizeFault(f))
	b = appendUint(b, 1, uint64(f.Code))
	b = appendString(b, 2, f.Message)
	b = appendBool(b, 3, f.Transient)
	b = appendUint(b, 4, uint64(f.RetryAfter))
	for i := range f.Diagnostics {
		d := &f.Diagnostics[i]
		b = appendLength(b, 5, sizeDiagnostic(d))
		b = appendString(b, 1, d.Path)
		b = appendString(b, 2, d.Message)
		b = appendString(b, 3, d.Fix)
	}
	return b
}

// fault decodes an embedded Fault and merges it into f, which may be nil. The result
// does not reference the input.
func (r *reader) fault(f *core.Fault) (*core.Fault, error) {
	b, err := r.bytes()
	if err != nil {
		return f, err
	}
	if f == nil {
		f = &core.Fault{}
	}
	for m := (reader{b: b}); m.more(); {
		tag, err := m.tag()
		if err != nil {
			return f, err
		}
		var v uint64
		switch tag {
		case 1<<3 | wireVarint:
			v8, e := m.enum(uint8(core.FaultInternal))
			f.Code, err = core.FaultCode(v8), e
		case 2<<3 | wireBytes:
			f.Message, err = m.copiedString()
		case 3<<3 | wireVarint:
			v, err = m.varint()
			f.Transient = v != 0
		case 4<<3 | wireVarint:
			v, err = m.varint()
			f.RetryAfter = time.Duration(v)
		case 5<<3 | wireBytes:
			err = m.diagnostic(f)
		default:
			err = m.skip(tag)
		}
		if err != nil {
			return f, err
		}
	}
	return f, nil
}

func (r *reader) diagnostic(f *core.Fault) error {
	b, err := r.bytes()
	if err != nil {
		return err
	}
	var d core.Diagnostic
	for m := (reader{b: b}); m.more(); {
		tag, err := m.tag()
		if err != nil {
			return err
		}
		switch tag {
		case 1<<3 | wireBytes:
			d.Path, err = m.copiedString()
		case 2<<3 | wireBytes:
			d.Message, err = m.copiedString()
		case 3<<3 | wireBytes:
			d.Fix, err = m.copiedString()
		default:
			err = m.skip(tag)
		}
		if err != nil {
			return err
		}
	}
	if len(f.Diagnostics) < maxDiagnostics {
		f.Diagnostics = append(f.Diagnostics, d)
	}
	return nil
}

// copiedString reads a length-delimited field into a newly allocated string.
func (r *reader) copiedString() (string, error) {
	v, err := r.bytes()
	return string(v), err
}

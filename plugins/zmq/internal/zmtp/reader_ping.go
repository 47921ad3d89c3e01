// SPDX-License-Identifier: Apache-2.0

package zmtp

import "bytes"

// HasPing reports whether unparsed bytes appear to contain a PING. It is only a hint:
// a payload can contain the same bytes.
func HasPing(b []byte) bool {
	for {
		before, after, ok := bytes.Cut(b, []byte("\x04"+CommandPing))
		if n := len(before); !ok || n >= shortHeadLen && before[n-shortHeadLen] == flagCommand {
			return ok
		}
		b = after
	}
}

// Unparsed returns the bytes that Next has not taken yet.
func (r *Reader) Unparsed() []byte { return r.buf.Bytes() }

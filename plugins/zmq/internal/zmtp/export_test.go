// SPDX-License-Identifier: Apache-2.0

package zmtp

// HasSlab reports whether a reader holds memory.
func HasSlab(r *Reader) bool { return r.buf.HasSlab() }

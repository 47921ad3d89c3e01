// SPDX-License-Identifier: Apache-2.0

package slab

// socketReader returns the value of b.readSocket. A pending read holds its memory on Windows, so it
// reads only once there is input.
func (b *Buffer) socketReader() func() (int, error) {
	return func() (int, error) {
		if err := b.Wait(); err != nil {
			return 0, err
		}
		if err := b.reserve(); err != nil {
			return 0, err
		}
		return b.source.Read(b.slab.data[b.end:])
	}
}

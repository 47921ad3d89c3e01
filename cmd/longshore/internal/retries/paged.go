// SPDX-License-Identifier: Apache-2.0

package retries

import "iter"

// A journal ends a page early only at 16 MiB, which a few small messages cannot reach.
const (
	fewMessages  = 64
	smallMessage = 64 << 10
)

// paged yields the items of one page after another. read returns up to n items, and describe
// returns an item's ID and whether its message is small. A short page of small messages is the
// last one. Asking for another would repeat the end of a search.
func paged[T any](after string, n int, describe func(T) (id string, small bool), read func(after string) ([]T, error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for last := false; !last; {
			page, err := read(after)
			if err != nil {
				var none T
				yield(none, err)
				return
			}
			last = len(page) < min(n, fewMessages)
			for _, item := range page {
				if !yield(item, nil) {
					return
				}
				id, small := describe(item)
				after, last = id, last && small
			}
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

package retries

import "iter"

// paged yields the items of one page after another. A search can return short pages, so only
// an empty one marks the end.
func paged[T any](after string, id func(T) string, read func(after string) ([]T, error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for {
			page, err := read(after)
			if err != nil {
				var none T
				yield(none, err)
			}
			if err != nil || len(page) == 0 {
				return
			}
			for _, item := range page {
				if !yield(item, nil) {
					return
				}
				after = id(item)
			}
		}
	}
}

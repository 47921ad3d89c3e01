// SPDX-License-Identifier: Apache-2.0

package childproc

import "slices"

// Descendants returns the ids of all processes descended from pid. It returns nil on macOS.
func Descendants(pid int) []int {
	children := childrenByParent()
	all := slices.Clone(children[pid])
	for i := 0; i < len(all); i++ {
		all = append(all, children[all[i]]...)
	}
	return all
}

// SPDX-License-Identifier: Apache-2.0

package term

import (
	"fmt"
	"math"
)

// Size formats a number of bytes as GiB, MiB or bytes, with at most one decimal.
func Size(bytes int64) string {
	const mib, gib = 1 << 20, 1 << 30
	in := func(unit float64) float64 { return math.Round(float64(bytes)/unit*10) / 10 }
	switch {
	case bytes >= gib:
		return fmt.Sprintf("%g GiB", in(gib))
	case bytes >= mib:
		return fmt.Sprintf("%g MiB", in(mib))
	}
	return fmt.Sprintf("%d bytes", bytes)
}

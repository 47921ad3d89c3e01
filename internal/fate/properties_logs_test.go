// SPDX-License-Identifier: Apache-2.0

//go:build !race

package fate_test

import (
	"fmt"

	"github.com/longshore-go/longshore/internal/fate"
)

// No code is logged twice. LogUnsettled is omitted after a decode error and at the attempt limit.
func logsAreNotRepeated(s *decision, path fate.Path) string {
	seen := map[fate.LogCode]int{}
	for _, d := range path {
		if d.Step.Do == fate.ActLog {
			seen[d.Step.Code]++
		}
	}
	for code, n := range seen {
		if n > 1 {
			return fmt.Sprintf("%s is logged %d times", code, n)
		}
	}
	if seen[fate.LogUnsettled] > 0 && (seen[fate.LogDecode] > 0 || s.capped) {
		return "L-UNS is logged after a decode error or at the attempt limit"
	}
	return ""
}

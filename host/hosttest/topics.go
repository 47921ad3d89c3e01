// SPDX-License-Identifier: Apache-2.0

package hosttest

import "strings"

// Topics implements MQTT topic filters for [Matching]. + matches one level, a final
// # matches all remaining levels, and a $share/GROUP/ prefix is ignored.
func Topics(filter, name string) bool {
	if rest, shared := strings.CutPrefix(filter, "$share/"); shared {
		_, filter, _ = strings.Cut(rest, "/")
	}
	if strings.HasPrefix(name, "$") && !strings.HasPrefix(filter, "$") {
		return false
	}
	for {
		level, filterRest, filterMore := strings.Cut(filter, "/")
		if level == "#" {
			return !filterMore
		}
		word, nameRest, nameMore := strings.Cut(name, "/")
		if level != "+" && level != word {
			return false
		}
		if !nameMore {
			return !filterMore || filterRest == "#"
		}
		if !filterMore {
			return false
		}
		filter, name = filterRest, nameRest
	}
}

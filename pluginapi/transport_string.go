// SPDX-License-Identifier: Apache-2.0

package pluginapi

import "fmt"

func enumName[T ~uint8](v T, kind string, names ...string) string {
	if int(v) < len(names) {
		return names[v]
	}
	return fmt.Sprintf("%s %d", kind, v)
}

// String returns the name of the purpose.
func (p Purpose) String() string {
	return enumName(p, "purpose", "unspecified", "application", "retry", "dead letter", "reply")
}

// String returns the name of the status.
func (s ReceiptStatus) String() string {
	return enumName(s, "receipt status", "unspecified", "confirmed", "refused", "unknown")
}

// String returns the name of the status.
func (s ResultStatus) String() string {
	return enumName(s, "result status", "unspecified", "done", "stale", "unsupported", "failed")
}

// String returns the name of the kind.
func (k PositionKind) String() string {
	return enumName(k, "position kind", "unspecified", "beginning", "end", "time", "exact")
}

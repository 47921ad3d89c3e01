// SPDX-License-Identifier: Apache-2.0

package fate

import "strconv"

// enumName returns the name of v, or its number if it has none.
func enumName[E ~uint8](v E, names ...string) string {
	if int(v) < len(names) {
		return names[v]
	}
	return strconv.Itoa(int(v))
}

// String returns the name of v.
func (v RouteState) String() string {
	return enumName(v, "none", "open", "refused")
}

// String returns the name of v.
func (v Act) String() string {
	return enumName(v,
		"none", "no-run", "ack", "requeue", "reject", "release", "hold", "keep", "publish",
		"publish-later", "store", "forget", "forget-later", "park", "log", "stop", "redeliver",
	)
}

// String returns the name of v.
func (v Target) String() string {
	return enumName(v, "none", "retry", "dead")
}

// String returns the name of v.
func (v LogLevel) String() string {
	return enumName(v, "none", "info", "warn", "warn-once", "error")
}

// String returns the name of v.
func (v LogCode) String() string {
	return enumName(v,
		"none", "L-UNS", "L-CAP-DL", "L-CAP-RJ", "L-LOST", "L-DELAY", "L-DEC", "L-PAN", "L-FF",
		"L-REPLY", "L-STREAM", "L-END", "L-LEN", "L-DECL", "L-ABND", "L-NACK", "L-HELD", "L-ERR",
		"L-COPY", "L-DBL", "L-REF", "L-CHECK", "L-COUNT", "L-UNR", "L-JOURNAL", "L-FULL", "L-EARLY",
		"L-REPLAY", "L-EXPIRED", "L-CRASH", "L-ADMIN", "L-REASSIGN", "L-STALL", "L-SLOW", "L-DESTINATION", "L-PROBLEM",
	)
}

// String returns the name of v.
func (v Result) String() string {
	return enumName(v,
		"done", "failed", "stale-returns", "stale-gone", "transient", "refused", "unknown",
		"cut",
	)
}

// String returns the name of v.
func (v Void) String() string {
	return enumName(v, "live", "returns", "gone")
}

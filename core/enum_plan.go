// SPDX-License-Identifier: Apache-2.0

package core

// String returns the name of v.
func (v RouteState) String() string { return enumName(v) }

// MarshalText returns the name of v.
func (v RouteState) MarshalText() ([]byte, error) { return marshalEnum(v) }

// UnmarshalText parses a name returned by String.
func (v *RouteState) UnmarshalText(text []byte) error { return unmarshalEnum(v, text) }

func (RouteState) names() (string, []string) {
	return "route state", []string{"none", "open", "refused"}
}

// String returns the name of v.
func (v Act) String() string { return enumName(v) }

// MarshalText returns the name of v.
func (v Act) MarshalText() ([]byte, error) { return marshalEnum(v) }

// UnmarshalText parses a name returned by String.
func (v *Act) UnmarshalText(text []byte) error { return unmarshalEnum(v, text) }

func (Act) names() (string, []string) {
	return "action", []string{
		"none", "no-run", "ack", "requeue", "reject", "release", "hold", "keep", "publish",
		"publish-later", "store", "forget", "forget-later", "park", "log", "stop", "redeliver",
	}
}

// String returns the name of v.
func (v Target) String() string { return enumName(v) }

// MarshalText returns the name of v.
func (v Target) MarshalText() ([]byte, error) { return marshalEnum(v) }

// UnmarshalText parses a name returned by String.
func (v *Target) UnmarshalText(text []byte) error { return unmarshalEnum(v, text) }

func (Target) names() (string, []string) {
	return "target", []string{"none", "retry", "dead"}
}

// String returns the name of v.
func (v LogLevel) String() string { return enumName(v) }

// MarshalText returns the name of v.
func (v LogLevel) MarshalText() ([]byte, error) { return marshalEnum(v) }

// UnmarshalText parses a name returned by String.
func (v *LogLevel) UnmarshalText(text []byte) error { return unmarshalEnum(v, text) }

func (LogLevel) names() (string, []string) {
	return "log level", []string{"none", "info", "warn", "warn-once", "error"}
}

// String returns the name of v.
func (v LogCode) String() string { return enumName(v) }

// MarshalText returns the name of v.
func (v LogCode) MarshalText() ([]byte, error) { return marshalEnum(v) }

// UnmarshalText parses a name returned by String.
func (v *LogCode) UnmarshalText(text []byte) error { return unmarshalEnum(v, text) }

func (LogCode) names() (string, []string) {
	return "log code", []string{
		"none", "L-UNS", "L-CAP-DL", "L-CAP-RJ", "L-LOST", "L-DELAY", "L-DEC", "L-PAN", "L-FF",
		"L-REPLY", "L-STREAM", "L-END", "L-LEN", "L-DECL", "L-ABND", "L-NACK", "L-HELD", "L-ERR",
		"L-COPY", "L-DBL", "L-REF", "L-CHECK", "L-COUNT", "L-UNR", "L-JOURNAL", "L-FULL", "L-EARLY",
		"L-REPLAY", "L-EXPIRED", "L-CRASH", "L-ADMIN", "L-REASSIGN", "L-STALL", "L-SLOW", "L-DESTINATION", "L-PROBLEM",
	}
}

// String returns the name of v.
func (v Result) String() string { return enumName(v) }

// MarshalText returns the name of v.
func (v Result) MarshalText() ([]byte, error) { return marshalEnum(v) }

// UnmarshalText parses a name returned by String.
func (v *Result) UnmarshalText(text []byte) error { return unmarshalEnum(v, text) }

func (Result) names() (string, []string) {
	return "result", []string{
		"done", "failed", "stale-returns", "stale-gone", "transient", "refused", "unknown",
		"cut",
	}
}

// SPDX-License-Identifier: Apache-2.0

package core

// String returns the name of v.
func (v AckMode) String() string { return enumName(v) }

// MarshalText returns the name of v.
func (v AckMode) MarshalText() ([]byte, error) { return marshalEnum(v) }

// UnmarshalText parses a name returned by String.
func (v *AckMode) UnmarshalText(text []byte) error { return unmarshalEnum(v, text) }

func (AckMode) names() (string, []string) {
	return "ack mode", []string{"none", "single", "cumulative"}
}

// String returns the name of v.
func (v RequeueMode) String() string { return enumName(v) }

// MarshalText returns the name of v.
func (v RequeueMode) MarshalText() ([]byte, error) { return marshalEnum(v) }

// UnmarshalText parses a name returned by String.
func (v *RequeueMode) UnmarshalText(text []byte) error { return unmarshalEnum(v, text) }

func (RequeueMode) names() (string, []string) {
	return "requeue mode", []string{"none", "now", "delayed"}
}

// String returns the name of v.
func (v RejectMode) String() string { return enumName(v) }

// MarshalText returns the name of v.
func (v RejectMode) MarshalText() ([]byte, error) { return marshalEnum(v) }

// UnmarshalText parses a name returned by String.
func (v *RejectMode) UnmarshalText(text []byte) error { return unmarshalEnum(v, text) }

func (RejectMode) names() (string, []string) {
	return "reject mode", []string{"none", "drops", "dead-letters"}
}

// String returns the name of v.
func (v CountMode) String() string { return enumName(v) }

// MarshalText returns the name of v.
func (v CountMode) MarshalText() ([]byte, error) { return marshalEnum(v) }

// UnmarshalText parses a name returned by String.
func (v *CountMode) UnmarshalText(text []byte) error { return unmarshalEnum(v, text) }

func (CountMode) names() (string, []string) {
	return "count mode", []string{"none", "native"}
}

// String returns the name of v.
func (v Unsettled) String() string { return enumName(v) }

// MarshalText returns the name of v.
func (v Unsettled) MarshalText() ([]byte, error) { return marshalEnum(v) }

// UnmarshalText parses a name returned by String.
func (v *Unsettled) UnmarshalText(text []byte) error { return unmarshalEnum(v, text) }

func (Unsettled) names() (string, []string) {
	return "unsettled", []string{"lost", "on-resume", "on-disconnect", "on-timeout", "on-rebalance"}
}

// String returns the name of v.
func (v OrderMode) String() string { return enumName(v) }

// MarshalText returns the name of v.
func (v OrderMode) MarshalText() ([]byte, error) { return marshalEnum(v) }

// UnmarshalText parses a name returned by String.
func (v *OrderMode) UnmarshalText(text []byte) error { return unmarshalEnum(v, text) }

func (OrderMode) names() (string, []string) {
	return "order mode", []string{"none", "per-scope", "total"}
}

// String returns the name of v.
func (v Confirm) String() string { return enumName(v) }

// MarshalText returns the name of v.
func (v Confirm) MarshalText() ([]byte, error) { return marshalEnum(v) }

// UnmarshalText parses a name returned by String.
func (v *Confirm) UnmarshalText(text []byte) error { return unmarshalEnum(v, text) }

func (Confirm) names() (string, []string) {
	return "confirm", []string{"nothing", "queued", "handed-over", "stored"}
}

// String returns the name of v.
func (v Retention) String() string { return enumName(v) }

// MarshalText returns the name of v.
func (v Retention) MarshalText() ([]byte, error) { return marshalEnum(v) }

// UnmarshalText parses a name returned by String.
func (v *Retention) UnmarshalText(text []byte) error { return unmarshalEnum(v, text) }

func (Retention) names() (string, []string) {
	return "retention", []string{"nothing", "process", "transport"}
}

// String returns the name of v.
func (v HeaderMode) String() string { return enumName(v) }

// MarshalText returns the name of v.
func (v HeaderMode) MarshalText() ([]byte, error) { return marshalEnum(v) }

// UnmarshalText parses a name returned by String.
func (v *HeaderMode) UnmarshalText(text []byte) error { return unmarshalEnum(v, text) }

func (HeaderMode) names() (string, []string) {
	return "header mode", []string{"none", "native-text", "native-bytes", "enveloped"}
}

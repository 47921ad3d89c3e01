// SPDX-License-Identifier: Apache-2.0

package core

// String returns the name of v.
func (v OutcomeKind) String() string { return enumName(v) }

// MarshalText returns the name of v.
func (v OutcomeKind) MarshalText() ([]byte, error) { return marshalEnum(v) }

// UnmarshalText parses a name returned by String.
func (v *OutcomeKind) UnmarshalText(text []byte) error { return unmarshalEnum(v, text) }

func (OutcomeKind) names() (string, []string) {
	return "outcome", []string{"leave", "ack", "retry", "retry-after", "drop", "dead-letter", "fail-fast"}
}

// String returns the name of v.
func (v Cause) String() string { return enumName(v) }

// MarshalText returns the name of v.
func (v Cause) MarshalText() ([]byte, error) { return marshalEnum(v) }

// UnmarshalText parses a name returned by String.
func (v *Cause) UnmarshalText(text []byte) error { return unmarshalEnum(v, text) }

func (Cause) names() (string, []string) {
	return "cause", []string{"returned", "error", "panic", "undecodable", "reply-failed"}
}

// String returns the name of v.
func (v VerdictKind) String() string { return enumName(v) }

// MarshalText returns the name of v.
func (v VerdictKind) MarshalText() ([]byte, error) { return marshalEnum(v) }

// UnmarshalText parses a name returned by String.
func (v *VerdictKind) UnmarshalText(text []byte) error { return unmarshalEnum(v, text) }

func (VerdictKind) names() (string, []string) {
	return "verdict", []string{"unspecified", "ack", "requeue", "reject", "release", "extend"}
}

// String returns the name of v.
func (v FaultCode) String() string { return enumName(v) }

// MarshalText returns the name of v.
func (v FaultCode) MarshalText() ([]byte, error) { return marshalEnum(v) }

// UnmarshalText parses a name returned by String.
func (v *FaultCode) UnmarshalText(text []byte) error { return unmarshalEnum(v, text) }

func (FaultCode) names() (string, []string) {
	return "fault code", []string{
		"unspecified", "invalid", "unsupported", "not-found", "denied", "conflict", "too-large",
		"unavailable", "timeout", "canceled", "exhausted", "closed", "internal",
	}
}

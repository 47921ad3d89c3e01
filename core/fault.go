// SPDX-License-Identifier: Apache-2.0

package core

import "time"

// FaultCode classifies a Fault.
type FaultCode uint8

// The fault codes, which are part of the plugin protocol.
const (
	FaultUnspecified FaultCode = iota // treated as internal, not transient
	FaultInvalid                      // the request or a setting is wrong; see Diagnostics
	FaultUnsupported                  // the transport does not support the operation
	FaultNotFound                     // the topic, queue or other resource does not exist
	FaultDenied                       // authentication or authorization failed
	FaultConflict                     // another client holds the resource, or only some queues stored a publish
	FaultTooLarge                     // a size limit was exceeded; Message says which
	FaultUnavailable                  // the broker or peer is temporarily unreachable
	FaultTimeout                      // the operation timed out
	FaultCanceled                     // interrupted by shutdown or a canceled context
	FaultExhausted                    // a queue or quota is full
	FaultClosed                       // the endpoint or subscription is already closed
	FaultInternal                     // a bug
)

// Diagnostic describes a problem with one setting or option.
type Diagnostic struct {
	Path    string // field path such as "tls.ca_file" or "topics[2]"; empty for the whole object
	Message string // what is wrong
	Fix     string // what to do
}

// Fault is an error that keeps its structure between plugin and host. Test its
// Code, not its Message.
type Fault struct {
	Code        FaultCode
	Message     string
	Transient   bool          // a retry may succeed
	RetryAfter  time.Duration // suggested retry delay; 0 = unknown
	Diagnostics []Diagnostic
}

// Error returns the message, followed by the first diagnostic if there is one.
func (f *Fault) Error() string {
	if f == nil {
		return "no fault"
	}
	if len(f.Diagnostics) == 0 {
		return f.Message
	}
	d := f.Diagnostics[0]
	s := f.Message
	switch {
	case d.Path != "" && d.Message != "":
		s += ": " + d.Path + ": " + d.Message
	case d.Path != "":
		s += " (" + d.Path + ")"
	case d.Message != "":
		s += ": " + d.Message
	}
	if d.Fix != "" {
		s += "; " + d.Fix
	}
	return s
}

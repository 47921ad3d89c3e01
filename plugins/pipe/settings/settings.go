// SPDX-License-Identifier: Apache-2.0

// Package settings holds the settings of the pipe transport.
package settings

// Settings are the pipe transport's settings. The zero value reads and writes
// lines "[time | key | sequence] payload".
type Settings struct {
	// Loopback delivers a published message to this endpoint's subscriptions for its key, if there
	// are any, instead of printing it. Retry copies then return to their subscription without a
	// RetryTo rule.
	//
	// Copies are delivered before new input, and printed if they are still queued at shutdown. The
	// queue holds 4,096 messages or 32 MiB. Further publishes fail with a transient error.
	Loopback bool `json:"loopback,omitempty" doc:"Deliver published messages to this endpoint's subscriptions for their key instead of printing them."`
	// PlainInput delivers each input line, unparsed, to every subscription.
	PlainInput bool `json:"plain_input,omitempty" doc:"Treat each input line as a payload, without parsing a key or headers."`
	// PlainOutput prints only payloads, one per line. Publishing fails for a
	// payload with a line break before its end, and for a retry copy, which needs
	// headers.
	PlainOutput bool `json:"plain_output,omitempty" doc:"Print only payloads, one per line, without headers."`
	// BinaryInput keeps carriage returns and byte order marks in payloads, and
	// does not decode UTF-16.
	BinaryInput bool `json:"binary_input,omitempty" doc:"Keep carriage returns and byte order marks in payloads, and do not decode UTF-16."`
}

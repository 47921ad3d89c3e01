// SPDX-License-Identifier: Apache-2.0

// Package redact identifies the message headers and settings that should be hidden in output.
package redact

import (
	"regexp"

	"github.com/longshore-go/longshore/core"
)

// secretHeader matches the names of headers that may hold credentials. It includes
// core.EncodedHeader, whose value can wrap any other header.
var secretHeader = regexp.MustCompile(`(?i)authorization|cookie|token|secret|passw|credential|jwt|(api|access|private)[-_.]?key|` + core.EncodedHeader)

// Header reports whether a header of this name may carry credentials.
func Header(name string) bool { return secretHeader.MatchString(name) }

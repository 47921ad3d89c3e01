// SPDX-License-Identifier: Apache-2.0

// Package tracecontext validates W3C Trace Context headers, so that they can pass between
// messages, HTTP requests and environment variables.
package tracecontext

import (
	"regexp"
	"strings"

	"github.com/longshore-go/longshore/core"
)

// Parent is the name of the header that identifies a span.
const Parent = "traceparent"

const (
	state    = "tracestate"
	maxState = 512 // the length that the standard asks vendors to propagate
)

// From returns the valid trace headers that get finds, or nil without a valid traceparent.
func From(get func(name string) string) core.Headers {
	parent := get(Parent)
	if !validParent(parent) {
		return nil
	}
	hs := core.Headers{{Name: Parent, Value: []byte(parent)}}
	if s := get(state); len(s) <= maxState && printable.MatchString(s) {
		hs = append(hs, core.Header{Name: state, Value: []byte(s)})
	}
	return hs
}

var (
	printable    = regexp.MustCompile(`^[ -~]+$`)
	parentFields = regexp.MustCompile(`^([0-9a-f]{2})-([0-9a-f]{32})-([0-9a-f]{16})-[0-9a-f]{2}(-[!-~]{0,200})?$`)
)

func validParent(s string) bool {
	m := parentFields.FindStringSubmatch(s)
	if m == nil {
		return false
	}
	version, trace, span, extra := m[1], m[2], m[3], m[4]
	return version != "ff" && (version != "00" || extra == "") && strings.Trim(trace, "0") != "" && strings.Trim(span, "0") != ""
}

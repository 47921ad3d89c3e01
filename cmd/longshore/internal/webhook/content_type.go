// SPDX-License-Identifier: Apache-2.0

package webhook

import (
	"bytes"
	"encoding/json"
	"mime"
	"strings"

	"github.com/longshore-go/longshore/core"
)

const (
	contentType = "content-type"
	typeJSON    = "application/json"
	typeBytes   = "application/octet-stream"
	// maxContentType leaves room for parameters such as a multipart boundary.
	maxContentType = 256
)

// requestContentType returns the message's content-type header if it is valid.
// Otherwise it detects JSON payloads, because web frameworks parse a body only if it is
// declared as application/json.
func requestContentType(m core.Message) string {
	switch t := m.Headers.Value(contentType); {
	case mediaType(t) != "":
		return t
	case isJSON(m.Payload):
		return typeJSON
	}
	return typeBytes
}

// responseContentType returns the type to forward, or "" if the response names no valid one.
func responseContentType(t string, body []byte) string {
	switch mediaType(t) {
	case "":
		return ""
	case "text/plain", "text/html", typeBytes:
		// Web frameworks use these types by default, even for JSON. Correct the type,
		// or consumers that expect JSON would drop the message as undecodable.
		if isJSON(body) {
			return typeJSON
		}
	}
	return t
}

// mediaType returns t without parameters, or "" if t is not one valid media type.
func mediaType(t string) string {
	if len(t) > maxContentType || strings.ContainsFunc(t, unprintable) {
		return ""
	}
	base, _, err := mime.ParseMediaType(t)
	if err != nil || !strings.Contains(base, "/") || strings.Contains(base, "*") {
		return ""
	}
	return base
}

// isJSON reports whether payload is a JSON object or array.
func isJSON(payload []byte) bool {
	p := bytes.TrimSpace(payload)
	return len(p) > 0 && (p[0] == '{' || p[0] == '[') && json.Valid(payload)
}

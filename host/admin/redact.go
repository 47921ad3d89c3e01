// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
)

const (
	redactedText     = "[redacted]"
	redactedEncoding = "redacted"
	// hostHeaderPrefix is the prefix of the headers into which the host copies errors, types and other headers.
	hostHeaderPrefix = "x-longshore-"
)

// redaction is a set of the parts that [Options.Redact] can hide. It filters requests and
// responses by the names of their parameters and fields, so a route needs no check of its own.
type redaction uint8

// The parts of a message that can be hidden, in the order of partNames.
const (
	hidePayloads redaction = 1 << iota
	hideHeaders
	hideErrors

	hideContent = hidePayloads | hideHeaders // applies to a message's key or type, which may come from its payload or headers
	hideAny     = hideContent | hideErrors
)

var partNames = []string{"payloads", "headers", "errors"}

// searches maps each search parameter to the message parts that its results could reveal.
var searches = map[string]redaction{"text": hideAny, "error": hideErrors, "key": hideContent}

// refusedActions lists the POST routes that redaction disables, by their last path segment, with the CLI
// command to use instead. An export or a move sends messages to where they can be read. An edit or an import
// could confirm a guess about hidden content, through the resulting error or group.
var refusedActions = map[string]string{"export": "dlq export", "move": "retries move", "edit": "dlq edit", "import": "dlq import"}

func parseRedaction(names []string) (redaction, error) {
	var r redaction
	for _, name := range names {
		i := slices.Index(partNames, name)
		if i < 0 {
			return 0, fmt.Errorf("cannot redact %q: use payloads, headers or errors", name)
		}
		r |= 1 << i
	}
	return r, nil
}

func (r redaction) has(parts redaction) bool { return r&parts != 0 }

func (r redaction) names() (names []string) {
	for i, name := range partNames {
		if r.has(1 << i) {
			names = append(names, name)
		}
	}
	return names
}

func (r redaction) String() string { return strings.Join(r.names(), ", ") }

// filter refuses the requests that could reveal a hidden part, and redacts the other responses.
func (r redaction) filter(next http.Handler) http.Handler {
	if r == 0 {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if err := r.check(request); err != nil {
			writeError(w, err)
			return
		}
		response := &bufferedResponse{header: http.Header{}, code: http.StatusOK}
		next.ServeHTTP(response, request)
		body, ok := response.decode()
		if !ok {
			writeError(w, errorf(http.StatusForbidden, "this route is disabled, because the service redacts %v: use the longshore command", r))
			return
		}
		object, _ := body.(map[string]any)
		if isFailure := response.code != http.StatusOK && len(object) == 1 && object["error"] != nil; !isFailure {
			r.walk(body)
		}
		writeJSON(w, response.code, body)
	})
}

// check rejects a request that could reveal a hidden part. It runs before the journal is read, so neither its
// result nor its timing depends on a message.
func (r redaction) check(request *http.Request) error {
	action := path.Base(request.URL.Path)
	if command := refusedActions[action]; command != "" && request.Method == http.MethodPost {
		return errorf(http.StatusForbidden, "cannot %s messages, because the service redacts %v: use longshore %s", action, r, command)
	}
	for name, values := range request.URL.Query() {
		if hidden := r & searches[name]; hidden != 0 && strings.Join(values, "") != "" {
			return errorf(http.StatusForbidden, "cannot search by %s, because the service redacts %v: search by message ID, or use the longshore command", name, hidden)
		}
	}
	return nil
}

// walk redacts decoded JSON in place.
func (r redaction) walk(value any) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			r.walk(item)
		}
	case map[string]any:
		for name, field := range value {
			r.walk(field)
			r.redactField(value, name)
		}
	}
}

// redactField hides a field of an object, if the field can hold a hidden part.
func (r redaction) redactField(object map[string]any, name string) {
	replace := func(parts redaction, with any) {
		if r.has(parts) && object[name] != "" {
			object[name] = with
		}
	}
	remove := func(parts redaction) {
		if r.has(parts) {
			delete(object, name)
		}
	}
	switch name {
	case "payload":
		replace(hidePayloads, excerpt{Encoding: redactedEncoding})
	case "preview":
		if r.has(hidePayloads) {
			object[name] = redactedText // also replace an empty preview
		}
	case "frame":
		remove(hidePayloads)
	case "value":
		replace(headerParts(object), excerpt{Encoding: redactedEncoding})
	case "key", "held_key":
		replace(hideContent, excerpt{Encoding: redactedEncoding})
	case "type":
		replace(hideContent, redactedText)
	case "identity", "order_key":
		remove(hideContent)
	case "error", "reason", "stack", "pattern", "example", "panic":
		replace(hideErrors, redactedText)
	case "stderr":
		replace(hideErrors, []string{redactedText})
	}
}

// headerParts returns the redactable parts of a message that could appear in this header's value.
func headerParts(header map[string]any) redaction {
	if name, _ := header["name"].(string); strings.HasPrefix(strings.ToLower(name), hostHeaderPrefix) {
		return hideAny
	}
	return hideHeaders
}

// bufferedResponse holds a response until it has been redacted.
type bufferedResponse struct {
	bytes.Buffer
	header http.Header
	code   int
}

func (b *bufferedResponse) Header() http.Header  { return b.header }
func (b *bufferedResponse) WriteHeader(code int) { b.code = code }

// decode parses the body as JSON. ok is false if the body is not JSON.
func (b *bufferedResponse) decode() (body any, ok bool) {
	d := json.NewDecoder(b)
	d.UseNumber() // a float64 would round large counters
	err := d.Decode(&body)
	return body, err == nil && b.header.Get("Content-Type") == "application/json"
}

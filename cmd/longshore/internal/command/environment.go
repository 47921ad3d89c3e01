// SPDX-License-Identifier: Apache-2.0

package command

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/longshore-go/longshore/core"
)

// What the environment holds besides that of this process. A header's name is
// written in upper case, with _ for everything but letters and digits.
const (
	envHeader       = "LONGSHORE_HEADER_"
	envName         = "LONGSHORE_NAME"
	envAttempt      = "LONGSHORE_ATTEMPT"
	envEndpoint     = "LONGSHORE_ENDPOINT"
	envSubscription = "LONGSHORE_SUBSCRIPTION"
	envLeftOut      = "LONGSHORE_HEADERS_LEFT_OUT"
	// envOutputHeaders names the file to which a command writes the headers to forward.
	envOutputHeaders = "LONGSHORE_OUTPUT_HEADERS"
)

// Limits of the headers in an environment: a text of it can have 128 KiB on
// Linux, and it shares what the system allows with the arguments.
const (
	maxHeader  = 64 << 10
	maxHeaders = 512 << 10
)

// sourceEnvironment returns the variables that are the same for all messages.
func sourceEnvironment(own []string, in Input) (env []string) {
	for _, e := range own {
		name, _, _ := strings.Cut(e, "=")
		stale := name == envName || name == envAttempt || name == envEndpoint || name == envSubscription || name == envLeftOut || name == envOutputHeaders
		if !stale && !strings.HasPrefix(name, envHeader) {
			env = append(env, e)
		}
	}
	return append(env, envEndpoint+"="+in.Endpoint, envSubscription+"="+in.Subscription)
}

// environment returns the environment of a command, and the names of headers
// that it cannot hold: those with a zero byte or above the limits. Of several
// headers with one name the last counts.
func environment(own []string, in Input) (env, left []string) {
	env = append(sourceEnvironment(own, in),
		envName+"="+strings.ReplaceAll(in.Message.Name, "\x00", ""),
		envAttempt+"="+strconv.FormatUint(in.Attempt, 10),
	)
	env = withTrace(env, in.Trace)
	headers, total := map[string]string{}, 0
	for _, h := range slices.Backward(in.Message.Headers) {
		name := envHeader + variable(h.Name)
		if _, later := headers[name]; later {
			continue
		}
		size := len(name) + len(h.Value)
		if bytes.IndexByte(h.Value, 0) >= 0 || size > maxHeader || total+size > maxHeaders {
			left = append(left, h.Name)
			continue
		}
		headers[name] = string(h.Value)
		total += size
	}
	for name, value := range headers {
		env = append(env, name+"="+value)
	}
	if len(left) > 0 {
		slices.Reverse(left)
		list := strings.ReplaceAll(strings.Join(left, ","), "\x00", "")
		env = append(env, envLeftOut+"="+list[:min(len(list), maxHeader)])
	}
	return env, left
}

// withTrace replaces the trace context of this process by a message's, in the variables
// that OpenTelemetry defines.
func withTrace(env []string, trace core.Headers) []string {
	if len(trace) > 0 {
		env = slices.DeleteFunc(env, func(e string) bool {
			name, _, _ := strings.Cut(e, "=")
			return name == "TRACEPARENT" || name == "TRACESTATE" || name == "BAGGAGE"
		})
	}
	for _, h := range trace {
		env = append(env, variable(h.Name)+"="+string(h.Value))
	}
	return env
}

// variable turns a header's name into that of a variable.
func variable(header string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z':
			return r - 'a' + 'A'
		case r >= 'A' && r <= 'Z', r >= '0' && r <= '9':
			return r
		}
		return '_'
	}, header)
}

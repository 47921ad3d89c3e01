// SPDX-License-Identifier: Apache-2.0

package command

import (
	"slices"
	"strconv"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/childproc"
)

// The variables added to a command's environment.
const (
	envHeader       = "LONGSHORE_HEADER_"
	envName         = "LONGSHORE_NAME"
	envMessageID    = "LONGSHORE_MESSAGE_ID"
	envType         = "LONGSHORE_TYPE"
	envAttempt      = "LONGSHORE_ATTEMPT"
	envEndpoint     = "LONGSHORE_ENDPOINT"
	envSubscription = "LONGSHORE_SUBSCRIPTION"
	envLeftOut      = "LONGSHORE_HEADERS_LEFT_OUT"
	// envOutputHeaders names the file to which a command writes the headers to forward.
	envOutputHeaders = "LONGSHORE_OUTPUT_HEADERS"
)

// Size limits for headers in the environment. Linux allows 128 KiB per variable, and
// the environment shares its total limit with the arguments.
const (
	maxHeaderBytes      = 64 << 10
	maxTotalHeaderBytes = 512 << 10
)

// variableName returns the name in NAME=VALUE, in upper case if this system ignores case.
func variableName(entry string) string {
	name, _, _ := strings.Cut(entry, "=")
	return childproc.EnvKey(name)
}

// subscriptionEnvironment returns the variables that are the same for all messages.
func subscriptionEnvironment(inherited []string, in Input) (env []string) {
	for _, e := range inherited {
		name := variableName(e)
		stale := slices.Contains([]string{envName, envMessageID, envType, envAttempt, envEndpoint, envSubscription, envLeftOut, envOutputHeaders}, name)
		if !stale && !strings.HasPrefix(name, envHeader) {
			env = append(env, e)
		}
	}
	return append(env, envEndpoint+"="+in.Endpoint, envSubscription+"="+in.Subscription)
}

// environment returns a command's environment and the names of the headers it omits. A
// header is omitted if a variable cannot hold it, or it exceeds a size limit. If several
// headers have the same name, the last one wins.
func environment(inherited []string, in Input) (env, omitted []string) {
	env = append(subscriptionEnvironment(inherited, in),
		envName+"="+strings.ReplaceAll(in.Message.Name, "\x00", ""),
		envMessageID+"="+in.MessageID,
		envAttempt+"="+strconv.FormatUint(in.Attempt, 10),
	)
	// The producer controls the type, so omit a value that would stop the command from starting.
	if in.Type != "" && len(in.Type) <= maxHeaderBytes && fitsVariable([]byte(in.Type)) {
		env = append(env, envType+"="+in.Type)
	}
	env = withTrace(env, in.Trace)
	headers, total := map[string]string{}, 0
	for _, h := range slices.Backward(in.Message.Headers) {
		name := envHeader + envVarName(h.Name)
		if _, seen := headers[name]; seen {
			continue
		}
		size := len(name) + len(h.Value)
		if !fitsVariable(h.Value) || size > maxHeaderBytes || total+size > maxTotalHeaderBytes {
			omitted = append(omitted, h.Name)
			continue
		}
		headers[name] = string(h.Value)
		total += size
	}
	for name, value := range headers {
		env = append(env, name+"="+value)
	}
	if len(omitted) > 0 {
		slices.Reverse(omitted)
		list := strings.ReplaceAll(strings.Join(omitted, ","), "\x00", "")
		env = append(env, envLeftOut+"="+list[:min(len(list), maxHeaderBytes)])
	}
	return env, omitted
}

// withTrace replaces the trace context of this process by a message's, in the variables
// that OpenTelemetry defines.
func withTrace(env []string, trace core.Headers) []string {
	if len(trace) > 0 {
		env = slices.DeleteFunc(env, func(e string) bool {
			name := variableName(e)
			return name == "TRACEPARENT" || name == "TRACESTATE" || name == "BAGGAGE"
		})
	}
	for _, h := range trace {
		env = append(env, envVarName(h.Name)+"="+string(h.Value))
	}
	return env
}

// envVarName converts a header name to upper case, with _ for anything but letters and
// digits.
func envVarName(header string) string {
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

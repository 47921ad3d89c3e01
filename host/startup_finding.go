// SPDX-License-Identifier: Apache-2.0

package host

import (
	"strings"
)

// Finding is a problem detected at startup. An error prevents the host from
// starting. A warning is logged with code L-CHECK.
type Finding struct {
	Endpoint     string   // empty if the problem concerns the whole host
	Subscription string   // empty if the problem concerns the whole endpoint
	Option       string   // the rule, option or setting path, if any
	Message      string   // what is wrong
	Fix          string   // how to fix it; any further lines are alternatives to paste
	Places       []string // source locations, such as "dir/file.go:12"
	Warning      bool     // true if the host can still start
	Err          error    // the underlying error, if any
	Risk         bool     // the warning is about losing messages or multiplying retries; see [Host.Check]
}

// String returns the finding on one line, followed by any further lines of its Fix.
func (f Finding) String() string {
	var b strings.Builder
	switch {
	case f.Subscription != "":
		b.WriteString("subscription " + f.Subscription)
		if f.Endpoint != "" {
			b.WriteString(" of endpoint " + f.Endpoint)
		}
	case f.Endpoint != "":
		b.WriteString("endpoint " + f.Endpoint)
	default:
		b.WriteString("host")
	}
	if f.Option != "" {
		b.WriteString(": " + f.Option)
	}
	if f.Message != "" {
		b.WriteString(": " + f.Message)
	}
	if len(f.Places) > 0 {
		b.WriteString(" (" + strings.Join(f.Places, " and ") + ")")
	}
	if f.Fix != "" {
		b.WriteString("; " + f.Fix)
	}
	return b.String()
}

func errorsOnly(fs []Finding) []Finding {
	var out []Finding
	for _, f := range fs {
		if !f.Warning {
			out = append(out, f)
		}
	}
	return out
}

func locationStrings(ps ...location) []string {
	out := make([]string, 0, len(ps))
	for _, p := range ps {
		if p != "" {
			out = append(out, string(p))
		}
	}
	return out
}

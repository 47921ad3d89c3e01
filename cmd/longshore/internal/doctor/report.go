// SPDX-License-Identifier: Apache-2.0

// Package doctor checks whether a service can run on this machine.
// [Report.CheckService] checks its configuration, journal and endpoints without
// publishing or consuming messages, and records each result as a [Check].
package doctor

import (
	"errors"
	"fmt"
	"strings"

	"github.com/longshore-go/longshore/internal/term"
)

// Report is the output of longshore doctor.
type Report struct {
	Checks []Check `json:"checks"`
	Failed int     `json:"failed"`
}

// Check is one result.
type Check struct {
	Name   string `json:"name"`
	Status string `json:"status"` // ok, warn, fail or skip
	Detail string `json:"detail"` // ends with the fix if there is a problem
}

// warning is a problem that does not prevent startup.
type warning struct{ error }

// Add records the result of a check. It records err as a warning or failure, or detail
// as a success if err is nil.
func (r *Report) Add(name, detail string, err error) {
	c := Check{name, "ok", detail}
	if errors.As(err, new(warning)) {
		c = Check{name, "warn", err.Error()}
	} else if err != nil {
		c = Check{name, "fail", err.Error()}
		r.Failed++
	}
	c.Detail = strings.TrimPrefix(c.Detail, name+": ")
	r.Checks = append(r.Checks, c)
}

// Skip records a check that was not run.
func (r *Report) Skip(name, reason string) { r.Checks = append(r.Checks, Check{name, "skip", reason}) }

// Text returns the report as a table.
func (r *Report) Text(style term.Style) string {
	colors := map[string]func(string) string{"ok": style.Green, "warn": style.Bold, "fail": style.Red, "skip": style.Faint}
	width := 0
	for _, c := range r.Checks {
		width = max(width, len(c.Name))
	}
	var out strings.Builder
	for _, c := range r.Checks {
		for line := range strings.SplitSeq(c.Detail, "\n") {
			fmt.Fprintf(&out, "%s  %-*s  %s\n", colors[c.Status](fmt.Sprintf("%-4s", c.Status)), width, c.Name, term.Escape(line, len(line)))
		}
	}
	return out.String()
}

// SPDX-License-Identifier: Apache-2.0

package conform

import "github.com/longshore-go/longshore/core"

// SettingsError reports that the plugin rejected the settings, subscription or
// destination. No case has run.
type SettingsError struct {
	Plugin string
	Step   string // the rejected input: "settings", "subscription" or "destination"
	Fault  *core.Fault
}

// Error names the plugin, each field and its fix in one line.
func (e *SettingsError) Error() string {
	return "plugin " + e.Plugin + " refuses the " + e.Step + ": " + e.Fault.Error()
}

// Unwrap returns the fault.
func (e *SettingsError) Unwrap() error { return e.Fault }

// ConnectError reports that the plugin cannot reach its transport. No case has run.
type ConnectError struct {
	Plugin string
	Err    error
}

// Error returns the plugin's name and the cause.
func (e *ConnectError) Error() string {
	return "plugin " + e.Plugin + " does not connect: " + e.Err.Error()
}

// Unwrap returns the cause.
func (e *ConnectError) Unwrap() error { return e.Err }

// SubjectError reports a mistake in the Subject. No case has run.
type SubjectError struct{ Field, Reason, Fix string }

// Error names the field, the reason and the fix.
func (e *SubjectError) Error() string { return e.Field + ": " + e.Reason + "; " + e.Fix }

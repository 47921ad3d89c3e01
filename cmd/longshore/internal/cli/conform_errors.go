// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/plugin/conform"
	"github.com/longshore-go/longshore/internal/plugin/process"
)

type casesFailedError struct {
	plugin string
	cases  []string
}

func (e *casesFailedError) Error() string {
	if len(e.cases) == 1 {
		return fmt.Sprintf("plugin %s failed 1 case: %s", e.plugin, e.cases[0])
	}
	return fmt.Sprintf("plugin %s failed %d cases: %s", e.plugin, len(e.cases), strings.Join(e.cases, ", "))
}

// notPluginError reports that the executable under test did not start as a plugin.
type notPluginError struct{ err *process.StartError }

func (e *notPluginError) Error() string { return e.err.Error() }
func (e *notPluginError) Unwrap() error { return e.err }

// settingsError reports the settings that a plugin rejected, with their positions in
// the file.
type settingsError struct {
	file *config.Settings // nil if no file was given
	err  *conform.SettingsError
}

func (e *settingsError) Error() string {
	fault := e.err.Fault
	if fault == nil || len(fault.Diagnostics) == 0 {
		return e.err.Error()
	}
	lines := make([]string, len(fault.Diagnostics))
	for i, d := range fault.Diagnostics {
		if e.file != nil {
			lines[i] = e.file.Problem(d.Path, d.Message, d.Fix)
			continue
		}
		one := conform.SettingsError{Plugin: e.err.Plugin, Step: e.err.Step, Fault: &core.Fault{Message: fault.Message, Diagnostics: fault.Diagnostics[i : i+1]}}
		lines[i] = one.Error()
	}
	return strings.Join(lines, "\n")
}

func (e *settingsError) Unwrap() error { return e.err }

// rewordError rewrites an error from the suite to refer to this command's flags and
// files.
func (r *suiteRun) rewordError(err error) error {
	var (
		start      *process.StartError
		refused    *conform.SettingsError
		incomplete *conform.SubjectError
	)
	switch {
	case errors.As(err, &start) && start.Stage != process.StageDirectory:
		withoutEndpoint := *start
		withoutEndpoint.Endpoint = "" // a conformance run has no named endpoint
		return &notPluginError{&withoutEndpoint}
	case errors.As(err, &refused):
		e := &settingsError{err: refused}
		switch refused.Step {
		case "settings":
			e.file = r.settings
		case "subscription":
			e.file = r.subscriptionOptions
		}
		return e
	case errors.As(err, &incomplete):
		return &usageError{"longshore conform", fmt.Errorf("%s: %s; %s", flagForField(incomplete.Field), incomplete.Reason, incomplete.Fix)}
	}
	return err
}

// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/app/serve"
	"github.com/longshore-go/longshore/internal/plugin/conform"
	"github.com/longshore-go/longshore/internal/plugin/process"
)

// The exit statuses, as the help text documents them.
const (
	ExitOK              = serve.ExitOK
	ExitInternal        = serve.ExitInternal
	ExitUsage           = serve.ExitUsage
	ExitStart           = serve.ExitStart
	ExitEndpoint        = serve.ExitEndpoint
	ExitShutdownTimeout = serve.ExitShutdownTimeout
	ExitHandler         = serve.ExitHandler
	ExitCaseFailed      = 7   // a case of the conformance suite failed
	ExitNotPlugin       = 8   // the executable under test is not a plugin
	ExitSettings        = 9   // the plugin rejected its settings, subscription or destination
	ExitConnect         = 10  // the plugin could not connect
	ExitIncomplete      = 11  // a search, a list or an erasure could not reach everything
	maxCustomStatus     = 125 // shells reserve higher statuses
	exitSignalBase      = 128
)

const exitStatusHelp = `Exit status:
  0    success, including a graceful shutdown on SIGINT or SIGTERM
  1    internal error, or the output cannot be written
  2    invalid arguments or service file
  3    startup failed; no message was delivered
  4    an endpoint was lost, for example because standard output was closed
  5    shutdown lost messages, or timed out (longshore run --drain-limit)
  6    a line of standard input failed, or fail_fast stopped the service
  7    a conformance case failed; for 7 to 10 see longshore conform --help
  11   find, erase or a list could not reach everything
  130  aborted by a second SIGINT (143: SIGTERM)`

type usageError struct {
	command string // the command whose --help the error suggests
	err     error
}

func (e *usageError) Error() string {
	return fmt.Sprintf("%v; see %s --help", e.err, e.command)
}

func (e *usageError) Unwrap() error { return e.err }

// interruptedError reports that a signal stopped a command before it finished.
type interruptedError struct{ signal os.Signal }

func (e *interruptedError) Error() string {
	names := map[os.Signal]string{syscall.SIGINT: "SIGINT", syscall.SIGTERM: "SIGTERM", syscall.SIGHUP: "SIGHUP"}
	if name, ok := names[e.signal]; ok {
		return "interrupted by " + name
	}
	return "interrupted"
}

// statusError is an error whose exit status the user chose.
type statusError struct {
	status int
	error
}

func (e *statusError) Unwrap() error { return e.error }

// needsServiceFileEdit reports whether a service will keep failing until its file is
// edited. Supervisors use the resulting exit status to stop restarting it. If unsure it
// returns false, because a needless restart does less harm than an outage.
func needsServiceFileEdit(err error) bool {
	if file, ok := errors.AsType[*config.Error](err); ok {
		return !file.Unavailable
	}
	// A finding with an underlying error depends on a file, process or connection, so
	// it may go away without an edit.
	refused, ok := errors.AsType[*host.StartError](err)
	return ok && len(refused.Findings) > 0 && len(refused.Unwrap()) == 0
}

func exitStatus(err error) int {
	var (
		custom      *statusError
		usage       *usageError
		file        *config.Error
		pathErr     *os.PathError
		plugin      *process.StartError
		pluginErr   *pluginError
		journalErr  *journalError
		interrupted *interruptedError
		failed      *casesFailedError
		notPlugin   *notPluginError
		settings    *conform.SettingsError
		connectErr  *conform.ConnectError
	)
	switch {
	case err == nil:
		return ExitOK
	case errors.As(err, &custom):
		return custom.status
	case errors.As(err, &interrupted):
		if s, ok := interrupted.signal.(syscall.Signal); ok {
			return exitSignalBase + int(s)
		}
		return exitSignalBase + int(syscall.SIGINT)
	case errors.As(err, &usage), errors.As(err, &file), errors.Is(err, journal.ErrNotFound):
		return ExitUsage
	case errors.As(err, &failed):
		return ExitCaseFailed
	case errors.As(err, &notPlugin):
		return ExitNotPlugin
	case errors.As(err, &settings):
		return ExitSettings
	case errors.As(err, &connectErr):
		return ExitConnect
	case serve.ExitStatus(err) != ExitInternal:
		return serve.ExitStatus(err)
	case errors.As(err, &plugin), errors.As(err, &pluginErr), errors.As(err, &journalErr):
		return ExitStart
	case errors.As(err, &pathErr) && pathErr.Op != "write": // the service file is unreadable
		return ExitUsage
	case errors.Is(err, context.Canceled):
		return exitSignalBase + int(syscall.SIGINT)
	}
	return ExitInternal
}

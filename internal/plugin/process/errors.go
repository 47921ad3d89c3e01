// SPDX-License-Identifier: Apache-2.0

package process

import (
	"fmt"
	"os"
	"strings"
	"time"
)

// Stage is a step of plugin startup.
type Stage string

// The startup stages, in order. The comments describe a failure at each one.
const (
	StageLocate    Stage = "locate"    // the file was not found
	StageCheck     Stage = "check"     // the file is not executable, or fails the checksum or lock file check
	StageDirectory Stage = "directory" // the socket directory could not be created
	StageExec      Stage = "exec"      // the system refused to run it
	StageHandshake Stage = "handshake" // the plugin printed no valid handshake
	StageConnect   Stage = "connect"   // the plugin did not accept the connection
	StageDescribe  Stage = "describe"  // Describe failed or returned an unexpected description
)

// StartError reports why a plugin did not start.
type StartError struct {
	Name     string // the transport
	Endpoint string // may be empty
	Path     string // the executable; empty if it was not found
	Stage    Stage
	Reason   string // what is wrong
	Fix      string // what to do, if known
	Output   string // an excerpt of the plugin's output
	Err      error  // the underlying error, if any
}

const maxOutputChars = 200

// Error names the transport, the endpoint, the file, the reason and the fix.
func (e *StartError) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "start plugin %s", e.Name)
	if e.Path != "" {
		fmt.Fprintf(&b, " (%s)", e.Path)
	}
	if e.Endpoint != "" {
		fmt.Fprintf(&b, " of endpoint %s", e.Endpoint)
	}
	fmt.Fprintf(&b, ": %s: %s", e.Stage, e.Reason)
	if e.Output != "" {
		fmt.Fprintf(&b, "; output: %q", e.Output)
	}
	if e.Fix != "" {
		b.WriteString("; " + e.Fix)
	}
	return b.String()
}

// Unwrap returns the cause.
func (e *StartError) Unwrap() error { return e.Err }

// Exit describes how a process ended.
type Exit struct {
	Code   int       // exit status, -1 after a signal
	Signal os.Signal // nil unless a signal terminated it
	Hung   bool      // killed by the host because its heartbeats were missed
}

// String describes the exit for a log or error message.
func (e Exit) String() string {
	switch {
	case e.Hung:
		return "hung: killed after missing its heartbeats"
	case e.Signal != nil:
		return "terminated by signal: " + e.Signal.String()
	case e.Code < 0:
		return "exited with unknown status"
	default:
		return fmt.Sprintf("exited with status %d", e.Code)
	}
}

// ExitError reports that a running generation has ended unexpectedly.
type ExitError struct {
	Generation uint64
	PID        int // 0 unless this host started the process
	Exit       Exit
	KillReason error // set if the host killed the process because its Supervise stream failed
}

// Error describes how the process ended, or why the host killed it.
func (e *ExitError) Error() string {
	who := fmt.Sprintf("plugin process %d (generation %d)", e.PID, e.Generation)
	if e.PID == 0 {
		who = fmt.Sprintf("plugin (generation %d)", e.Generation)
	}
	if e.KillReason != nil {
		return fmt.Sprintf("%s was killed after its supervision stream failed: %v", who, e.KillReason)
	}
	return who + " " + e.Exit.String()
}

// Unwrap returns KillReason.
func (e *ExitError) Unwrap() error { return e.KillReason }

// CrashError reports that a plugin crashed too often, or crashed and may not be
// restarted.
type CrashError struct {
	Crashes int       // number of crashes from the time Since onward
	Since   time.Time // time of the first counted crash
	Never   bool      // the policy forbids a restart
	Cause   error     // cause of the last crash
	Stderr  []string  // last stderr lines of the last generation, newest last
}

// Error includes the crash count, the last cause and the last line of stderr.
func (e *CrashError) Error() string {
	var b strings.Builder
	since := e.Since.Format(time.RFC3339)
	switch {
	case e.Never:
		b.WriteString("plugin crashed and restarts are disabled")
	case e.Crashes == 1:
		fmt.Fprintf(&b, "plugin crashed at %s", since)
	default:
		fmt.Fprintf(&b, "plugin crashed %d times since %s", e.Crashes, since)
	}
	if e.Cause != nil {
		fmt.Fprintf(&b, ": %v", e.Cause)
	}
	if n := len(e.Stderr); n > 0 {
		fmt.Fprintf(&b, "; last stderr line: %q", e.Stderr[n-1])
	}
	return b.String()
}

// Unwrap returns the cause of the last crash.
func (e *CrashError) Unwrap() error { return e.Cause }

func truncateOutput(text string) string {
	n := 0
	for i := range text {
		if n == maxOutputChars {
			return text[:i]
		}
		n++
	}
	return text
}

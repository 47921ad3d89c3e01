// SPDX-License-Identifier: Apache-2.0

// Package process finds, starts, supervises and stops plugin processes.
//
// Each run of an endpoint's plugin is a generation, with this lifecycle:
//
//  1. [Start] locates and checks the executable, runs it, waits for its handshake,
//     connects and calls Describe. It returns a [Process], or cleans up and returns a
//     [StartError].
//  2. A [Supervisor] sends heartbeats, kills a hung plugin and starts a new generation
//     after a crash, as its [RestartPolicy] allows. Messages travel over
//     [Process.Link], not through this package.
//  3. [Process.End] closes the plugin's stdin, waits for it to exit, and kills its
//     process group.
//
// A plugin's stdin is a pipe that only the host holds open. The plugin exits when the
// pipe closes, so it also stops if the host is killed.
package process

import (
	"context"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/internal/plugin/lockfile"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Options selects a plugin and configures its process.
type Options struct {
	Name     string   // the transport's name
	Path     string   // if empty, the plugin is located by name
	Linked   bool     // the host's own executable serves the transport; Path and Lock do not apply
	Checksum string   // "sha256:hex" of the file; optional
	Env      []string // host environment variables to pass on, in addition to the allow-list
	Stdio    *Stdio   // if set, the plugin inherits these files
	Endpoint string   // the endpoint's name, for logs and errors
	Host     string   // the host's name and version, for the plugin's log

	MemoryLimit int64 // if set, the plugin's GOMEMLIMIT, in bytes

	Lock    *lockfile.File // if set, the plugin must match it
	anyName bool           // accept any transport name; see Identify

	// Logger receives the plugin's log, with the attributes plugin, endpoint,
	// generation and pid. If it is nil, the log is discarded.
	Logger *slog.Logger
	// OnStdout, if set, is called from one goroutine with each line that the plugin
	// writes to stdout after its handshake. The line is valid only during the call.
	// Such lines are also logged, with a rate limit.
	OnStdout func(line []byte)

	StartTimeout time.Duration // covers the handshake, connecting and Describe; default 10 s
	EndTimeout   time.Duration // time to exit after stdin closes, before the kill; default 1.5 s
	Heartbeat    time.Duration // interval; default 1 s; negative disables heartbeats
	MaxMissed    int           // missed heartbeats after which the plugin is killed; default 5
}

// The defaults of Options.
const (
	defaultStartTimeout = 10 * time.Second
	defaultEndTimeout   = 1500 * time.Millisecond
	defaultHeartbeat    = time.Second
	defaultMaxMissed    = 5
)

func (o Options) withDefaults() Options {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Linked {
		o.Lock = nil // a program cannot vouch for itself
	}
	if o.StartTimeout <= 0 {
		o.StartTimeout = defaultStartTimeout
	}
	if o.EndTimeout <= 0 {
		o.EndTimeout = defaultEndTimeout
	}
	if o.Heartbeat == 0 {
		o.Heartbeat = defaultHeartbeat
	}
	if o.MaxMissed <= 0 {
		o.MaxMissed = defaultMaxMissed
	}
	return o
}

// Stdio is the host's standard input and output. The caller keeps ownership of the
// files.
type Stdio struct{ In, Out *os.File }

// backend is the process behind a generation, either spawned or attached.
type backend interface {
	pid() int
	done() <-chan struct{}
	exit() Exit
	stderr() []string
	kill()
	// shutdown waits up to timeout for a clean exit, then kills the process and cleans
	// up.
	shutdown(ctx context.Context, timeout time.Duration) error
}

// Process is one generation of a plugin process. It is safe for concurrent use. The
// caller must call End, even after a crash.
type Process struct {
	backend     backend
	options     Options
	generation  uint64
	log         *slog.Logger
	link        link.Link
	description *transportpb.DescribeResponse

	hung    atomic.Bool
	endOnce sync.Once
	endErr  error
}

// Link is the connection to the plugin.
func (p *Process) Link() link.Link { return p.link }

// Description returns the plugin's response to Describe.
func (p *Process) Description() *transportpb.DescribeResponse { return p.description }

// PID returns the process ID, or 0 for a manually started plugin.
func (p *Process) PID() int { return p.backend.pid() }

// Generation returns the number given to Start.
func (p *Process) Generation() uint64 { return p.generation }

// Done is closed when the process has been reaped. It is the only reliable sign of an
// exit, because streams may break earlier or never.
func (p *Process) Done() <-chan struct{} { return p.backend.done() }

// Exit reports how the process ended. It is valid once Done is closed.
func (p *Process) Exit() Exit {
	exit := p.backend.exit()
	exit.Hung = p.hung.Load()
	return exit
}

// Stderr returns the first lines of a panic, if any, followed by the last lines of the
// plugin's stderr. It is complete once End has returned.
func (p *Process) Stderr() []string { return p.backend.stderr() }

// Heartbeats returns the heartbeat interval (0 if disabled), the number of missed
// heartbeats that means a hang, and the log level to set in the plugin.
func (p *Process) Heartbeats() (every time.Duration, missed int, level string) {
	return max(p.options.Heartbeat, 0), p.options.MaxMissed, logLevel(p.options.Logger)
}

// KillHung kills an unresponsive plugin and marks its Exit as hung.
func (p *Process) KillHung() {
	p.hung.Store(true)
	p.Kill()
}

// Kill kills the process group immediately. A plugin that uses the host's stdio shares
// the host's group, so only its process is killed. A manually started plugin is only
// disconnected.
func (p *Process) Kill() { p.backend.kill() }

// End closes the plugin's stdin, waits for it to exit, kills its process group and
// cleans up. Call the plugin's Close RPC first. If ctx ends, End skips the rest of the
// wait but still kills and reaps the process. An error means that the cleanup did not
// finish.
func (p *Process) End(ctx context.Context) error {
	p.endOnce.Do(func() {
		p.endErr = p.backend.shutdown(ctx, p.options.EndTimeout)
		exit := p.Exit()
		level := slog.LevelInfo
		if exit.Signal != nil || exit.Code > 0 {
			level = slog.LevelWarn
		}
		p.log.Log(context.WithoutCancel(ctx), level, "plugin process ended", "how", exit.String())
	})
	return p.endErr
}

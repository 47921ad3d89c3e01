// SPDX-License-Identifier: Apache-2.0

package process

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/hashicorp/go-plugin"

	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Start locates, checks, starts and describes a plugin. Canceling ctx aborts startup.
// On failure, Start cleans up and returns a *StartError.
//
// If LONGSHORE_REATTACH names the endpoint or the transport, Start connects to a
// manually started plugin instead.
func Start(ctx context.Context, generation uint64, o Options) (*Process, error) {
	o = o.withDefaults()
	if address, ok := reattachAddress(o); ok {
		return attach(ctx, generation, address, o)
	}
	program, err := findProgram(ctx, o)
	if err != nil {
		return nil, err
	}
	defer program.close()

	removeStaleRunDirs(time.Now())
	dir, err := newRunDir()
	if err != nil {
		return nil, o.startError(program.path, StageDirectory, &startProblem{
			reason: "no usable directory for the plugin's socket: " + err.Error(), err: err,
			fix: runDirFix,
		})
	}
	r := &procRunner{program: program, dir: dir, options: o, handshake: newHandshakePipe(), stage: StageExec}
	r.newLogs = func(pid int) *logBridge { return newLogBridge(o.logger(generation, pid)) }
	s := &spawnedBackend{runner: r, client: newClient(r, o.StartTimeout)}
	l, description, err := s.start(ctx)
	if err != nil {
		return nil, err
	}
	dir.remove() // once connected, the socket file is not needed
	p := &Process{backend: s, options: o, generation: generation, log: r.logs.log, link: l, description: description}
	p.log.Log(ctx, slog.LevelInfo, "plugin process started", "path", program.path, "version", description.GetVersion())
	return p, nil
}

func (o Options) logger(generation uint64, pid int) *slog.Logger {
	log := o.Logger.With("plugin", o.Name)
	if o.Endpoint != "" {
		log = log.With("endpoint", o.Endpoint)
	}
	return log.With("generation", generation, "pid", pid)
}

// locate calls Locate. If that finds nothing and the go command built this program, it
// builds the plugin from a tool directive in go.mod.
func (o Options) locate(ctx context.Context) (string, error) {
	if o.anyName {
		return o.Path, nil
	}
	path, err := Locate(o.Name, o.Path)
	if missing, ok := errors.AsType[*LocateError](err); ok && missing.builtByGoCommand {
		if pkg := findGoTool(o.Name); pkg != "" {
			return o.buildTool(ctx, pkg)
		}
	}
	return path, err
}

func findProgram(ctx context.Context, o Options) (*program, error) {
	if o.Linked {
		return o.openLinked()
	}
	if locked := o.findLocked(); locked != nil {
		return locked, nil
	}
	path, err := o.locate(ctx)
	if err != nil {
		var startErr *StartError
		if errors.As(err, &startErr) {
			startErr.Endpoint = o.Endpoint
			if _, missing := errors.AsType[*LocateError](err); missing && o.Lock != nil && len(o.Lock.Plugins[o.Name].Checksums) > 0 {
				startErr.Fix = syncFix
			}
		}
		return nil, err
	}
	program, problem := o.openWithLockFile(path)
	if problem != nil {
		return nil, o.startError(path, StageCheck, problem)
	}
	return program, nil
}

func (o Options) startError(path string, stage Stage, problem *startProblem) *StartError {
	return &StartError{
		Name: o.Name, Endpoint: o.Endpoint, Path: path, Stage: stage,
		Reason: problem.reason, Fix: problem.fix, Err: problem.err,
	}
}

// spawnedBackend is the backend for a process that this host started.
type spawnedBackend struct {
	runner *procRunner
	client *plugin.Client
}

var errStartTimeout = errors.New("startup timed out")

// start runs the plugin, connects to it and calls Describe, all within the startup
// timeout.
func (s *spawnedBackend) start(ctx context.Context) (link.Link, *transportpb.DescribeResponse, error) {
	r := s.runner
	startCtx, cancel := withActiveTimeout(ctx, r.options.StartTimeout, errStartTimeout)
	defer cancel()

	// go-plugin blocks until the handshake arrives, and holds a lock that its own Kill
	// needs. Killing the process through the runner unblocks it.
	stop := context.AfterFunc(startCtx, func() { _ = r.Kill(context.Background()) })
	l, err := dispense(s.client)
	var description *transportpb.DescribeResponse
	if err == nil {
		err = startCtx.Err() // startup may have timed out while go-plugin was blocked
	}
	if err == nil {
		r.setStage(StageDescribe)
		description, err = l.Describe(startCtx, &transportpb.DescribeRequest{Host: r.options.Host})
	}
	if err == nil {
		if problem := r.options.checkDescription(description); problem != nil {
			err = r.options.startError(r.program.path, StageDescribe, problem)
		}
	}
	if stop() && err == nil {
		return l, description, nil
	}
	return nil, nil, s.abort(startCtx, err)
}

// abort cleans up after a failed startup and returns its *StartError.
func (s *spawnedBackend) abort(startCtx context.Context, err error) error {
	r := s.runner
	// Kill the plugin before closing its stdin. Otherwise it would exit cleanly, and
	// diagnose would report that it exited on its own.
	_ = r.Kill(context.Background())
	cleanupErr := s.shutdown(context.Background(), 0)

	var startErr *StartError
	if !errors.As(err, &startErr) {
		startErr = r.options.startError(r.program.path, r.currentStage(), s.diagnose(startCtx, err))
	}
	startErr.Output = r.outputExcerpt()
	startErr.Err = errors.Join(startErr.Err, cleanupErr)
	return startErr
}

// diagnose explains a failed startup. It uses go-plugin's error only if the runner has
// recorded no better cause.
func (s *spawnedBackend) diagnose(startCtx context.Context, err error) *startProblem {
	r := s.runner
	if problem := r.currentFailure(); problem != nil {
		return problem
	}
	switch c := r.currentChild(); {
	case c != nil && c.exitedOnItsOwn():
		return &startProblem{
			reason: "the plugin " + c.result().String() + stageSuffix(r.currentStage()), err: err,
			fix: r.options.earlyExitFix(),
		}
	case errors.Is(context.Cause(startCtx), errStartTimeout):
		return &startProblem{
			reason: fmt.Sprintf("timed out after %v%s", r.options.StartTimeout, stageSuffix(r.currentStage())), err: os.ErrDeadlineExceeded,
			fix: "check the plugin's output, and whether the machine is short of CPU or memory; a Go service can also raise WithStartLimit",
		}
	case startCtx.Err() != nil:
		return &startProblem{reason: "startup was canceled", err: context.Cause(startCtx)}
	case r.currentStage() == StageHandshake:
		return &startProblem{
			reason: "the plugin closed its stdout without a handshake", err: err,
			fix: r.options.earlyExitFix(),
		}
	case err == nil:
		return &startProblem{reason: "the plugin was killed"}
	default:
		return &startProblem{reason: errorText(err), err: err}
	}
}

func stageSuffix(s Stage) string {
	switch s {
	case StageHandshake:
		return " before its handshake"
	case StageConnect:
		return " before it accepted the connection"
	case StageDescribe:
		return " before it answered Describe"
	default:
		return ""
	}
}

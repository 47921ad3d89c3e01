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

// Start locates, checks, starts and describes a plugin. Its error is a
// *StartError; nothing is left behind then. The end of ctx ends the start. Where
// LONGSHORE_REATTACH names the endpoint or the transport, Start dials a plugin
// that was started by hand instead.
func Start(ctx context.Context, generation uint64, o Options) (*Process, error) {
	o = o.withDefaults()
	if address, ok := reattachment(o); ok {
		return attach(ctx, generation, address, o)
	}
	program, err := find(ctx, o)
	if err != nil {
		return nil, err
	}
	defer program.close()

	sweep(time.Now())
	dir, err := newRunDir()
	if err != nil {
		return nil, o.failed(program.path, StageDirectory, &fault{
			reason: "no usable directory for the plugin's socket: " + err.Error(), err: err,
			fix: "set XDG_RUNTIME_DIR or TMPDIR to a writable directory with a short path",
		})
	}
	r := &procRunner{program: program, dir: dir, options: o, handshake: newOnce(), stage: StageExec}
	r.logs = func(pid int) *logs { return newLogs(o.logger(generation, pid)) }
	s := &started{runner: r, client: newClient(r, o.StartLimit)}
	l, about, err := s.start(ctx)
	if err != nil {
		return nil, err
	}
	dir.remove() // the connection is made: nothing is on disk while it runs
	p := &Process{body: s, options: o, generation: generation, log: r.logged.log, link: l, about: about}
	p.log.Log(ctx, slog.LevelInfo, "plugin process started", "path", program.path, "version", about.GetVersion())
	return p, nil
}

// logger is the logger of one generation.
func (o Options) logger(generation uint64, pid int) *slog.Logger {
	log := o.Logger.With("plugin", o.Name)
	if o.Endpoint != "" {
		log = log.With("endpoint", o.Endpoint)
	}
	return log.With("generation", generation, "pid", pid)
}

// locate is Locate with a fallback to the module's tools under go run.
func (o Options) locate(ctx context.Context) (string, error) {
	if o.anyName {
		return o.Path, nil
	}
	path, err := Locate(o.Name, o.Path)
	if missing, ok := errors.AsType[*LocateError](err); ok && missing.underGo {
		if pkg := goTool(o.Name); pkg != "" {
			return o.buildTool(ctx, pkg)
		}
	}
	return path, err
}

// find locates and checks the file.
func find(ctx context.Context, o Options) (*program, error) {
	path, err := o.locate(ctx)
	if err != nil {
		var start *StartError
		if errors.As(err, &start) {
			start.Endpoint = o.Endpoint
		}
		return nil, err
	}
	program, bad := o.openLocked(path)
	if bad != nil {
		return nil, o.failed(path, StageCheck, bad)
	}
	return program, nil
}

func (o Options) failed(path string, stage Stage, bad *fault) *StartError {
	return &StartError{
		Name: o.Name, Endpoint: o.Endpoint, Path: path, Stage: stage,
		Reason: bad.reason, Fix: bad.fix, Err: bad.err,
	}
}

// started is a process that this host started.
type started struct {
	runner *procRunner
	client *plugin.Client
}

// errStartLimit is the cause of a context that ended by the start limit.
var errStartLimit = errors.New("startup timed out")

// start runs all that the start limit is over.
func (s *started) start(ctx context.Context) (link.Link, *transportpb.DescribeResponse, error) {
	r := s.runner
	limited, cancel := withRunningLimit(ctx, r.options.StartLimit, errStartLimit)
	defer cancel()

	// go-plugin blocks, and holds a lock that its Kill wants as well, until the
	// plugin speaks. Killing through the runner frees it.
	stop := context.AfterFunc(limited, func() { _ = r.Kill(context.Background()) })
	l, err := dispense(s.client)
	var about *transportpb.DescribeResponse
	if err == nil {
		err = limited.Err() // a mute plugin had to be killed for go-plugin to return
	}
	if err == nil {
		r.enter(StageDescribe)
		about, err = l.Describe(limited, &transportpb.DescribeRequest{Host: r.options.Host})
	}
	if err == nil {
		if bad := r.options.checkDescription(about); bad != nil {
			err = r.options.failed(r.program.path, StageDescribe, bad)
		}
	}
	if stop() && err == nil {
		return l, about, nil
	}
	return nil, nil, s.abort(limited, err)
}

// abort ends what a failed start has left and says why it failed.
func (s *started) abort(limited context.Context, err error) error {
	r := s.runner
	_ = r.Kill(context.Background()) // before the leash: the status tells who ended it
	left := s.finish(context.Background(), 0)

	var start *StartError
	if !errors.As(err, &start) {
		start = r.options.failed(r.program.path, r.reached(), s.why(limited, err))
	}
	start.Output = r.printed()
	start.Err = errors.Join(start.Err, left)
	return start
}

// why says what ended a start: what the runner knows comes before what
// go-plugin makes of it.
func (s *started) why(limited context.Context, err error) *fault {
	r := s.runner
	if bad := r.fault(); bad != nil {
		return bad
	}
	switch c := r.process(); {
	case c != nil && c.byItself():
		return &fault{
			reason: "the plugin " + c.result().String() + before(r.reached()), err: err,
			fix: "check its output, and that the file is a longshore plugin",
		}
	case errors.Is(context.Cause(limited), errStartLimit):
		return &fault{
			reason: fmt.Sprintf("timed out after %v%s", r.options.StartLimit, before(r.reached())), err: os.ErrDeadlineExceeded,
			fix: "check the plugin's output, or raise the startup timeout",
		}
	case limited.Err() != nil:
		return &fault{reason: "startup was canceled", err: context.Cause(limited)}
	case r.reached() == StageHandshake:
		return &fault{
			reason: "the plugin closed its stdout without a handshake", err: err,
			fix: "check its output, and that the file is a longshore plugin",
		}
	case err == nil:
		return &fault{reason: "the plugin was killed"}
	default:
		return &fault{reason: cause(err), err: err}
	}
}

func before(s Stage) string {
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

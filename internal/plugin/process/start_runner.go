// SPDX-License-Identifier: Apache-2.0

package process

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/go-plugin/runner"

	"github.com/longshore-go/longshore/internal/base/memlimit"
	"github.com/longshore-go/longshore/internal/base/monitor"
)

// pipeGrace is how long to wait for EOF on a dead plugin's pipes. A grandchild outside
// the process group can hold them open forever, so after this time only the buffered
// output is read.
const pipeGrace = 200 * time.Millisecond

// procRunner runs one plugin process for go-plugin. It replaces the default runner,
// which has two problems. That runner passes the host's stdin and environment to the
// plugin, and it misses an exit while a grandchild holds the plugin's pipes open.
type procRunner struct {
	program *program
	dir     *runDir
	options Options
	newLogs func(pid int) *logBridge
	env     []string

	handshake  *handshakePipe
	pipes      *pipes
	outputDone sync.WaitGroup // waits for the goroutines that read stdout and stderr
	logs       *logBridge     // set once the child runs

	mu           sync.Mutex
	child        *child
	stopped      bool          // Kill was called, so Start must not spawn a child
	failure      *startProblem // why startup failed; recorded because go-plugin reduces errors to strings
	stdoutClosed bool
	stage        Stage
	earlyStdout  strings.Builder // stdout before the handshake, for error messages
}

var _ runner.Runner = (*procRunner)(nil)

// pipes holds the host's ends of a child's stdin, stdout and stderr.
type pipes struct {
	stdin  *os.File // closing it tells the plugin to exit
	stdout *os.File
	stderr *os.File
}

func (p *pipes) close() {
	for _, f := range []*os.File{p.stdin, p.stdout, p.stderr} {
		if f != nil {
			_ = f.Close()
		}
	}
}

// runnerFunc implements go-plugin's RunnerFunc. It uses only the environment of cmd.
// go-plugin's temporary directory is inside r.dir, so it needs no separate cleanup.
func (r *procRunner) runnerFunc(_ hclog.Logger, cmd *exec.Cmd, _ string) (runner.Runner, error) {
	if limit := r.options.MemoryLimit; limit > 0 {
		cmd.Env = append(cmd.Env, fmt.Sprintf("%s=%d", memlimit.Variable, limit))
	}
	if r.options.Linked {
		cmd.Env = append(cmd.Env, envLinked+"="+r.options.Name)
	}
	r.env = environ(r.options.Env, cmd.Env, r.dir.path, r.options.Stdio != nil)
	return r, nil
}

// Start executes the program.
func (r *procRunner) Start(context.Context) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stopped {
		return context.Canceled
	}
	child, pipes, err := spawn(r.program, r.env, r.options.Stdio)
	if err != nil {
		r.stage, r.failure = StageExec, diagnoseExec(r.program.path, err)
		return fmt.Errorf("execute %s: %w", r.program.path, err)
	}
	r.child, r.pipes = child, pipes
	r.stage = StageHandshake
	r.logs = r.newLogs(child.pid)
	r.readOutput(child, pipes)
	return nil
}

// readOutput reads stdout and stderr in the background, until EOF or until pipeGrace
// after the plugin exits.
func (r *procRunner) readOutput(child *child, pipes *pipes) {
	var readers sync.WaitGroup
	readers.Go(func() {
		eachLine(&pipeReader{f: pipes.stdout}, r.handleStdout)
		r.mu.Lock()
		r.stdoutClosed = true
		r.mu.Unlock()
		r.handshake.close()
	})
	readers.Go(func() { eachLine(&pipeReader{f: pipes.stderr}, r.logs.stderr) })
	ended := make(chan struct{})
	go func() {
		readers.Wait()
		close(ended)
	}()
	r.outputDone.Go(func() {
		<-child.done
		grace := time.NewTimer(pipeGrace)
		defer grace.Stop()
		select {
		case <-ended:
		case <-grace.C:
			// The deadline makes pipeReader drain the buffered output and stop.
			_ = pipes.stdout.SetReadDeadline(time.Now())
			_ = pipes.stderr.SetReadDeadline(time.Now())
			<-ended
		}
		_ = pipes.stdout.Close()
		_ = pipes.stderr.Close()
	})
}

func (r *procRunner) handleStdout(line []byte) {
	r.mu.Lock()
	waiting := r.stage == StageHandshake
	hs, ok := parseHandshake(line)
	if !waiting || !ok {
		if waiting && r.earlyStdout.Len() < 4*maxOutputChars {
			r.earlyStdout.Write(line[:min(len(line), 4*maxOutputChars)])
			r.earlyStdout.WriteByte('\n')
		}
		r.mu.Unlock()
		r.logs.stdout(line)
		if !waiting && r.options.OnStdout != nil {
			r.options.OnStdout(line)
		}
		return
	}
	if problem := hs.check(); problem != nil {
		r.failure = problem
		r.mu.Unlock()
		r.handshake.close()
		return
	}
	r.stage = StageConnect
	r.mu.Unlock()
	r.handshake.send(append(append([]byte{}, line...), '\n'))
}

// PluginToHost rejects an address that other users or machines could reach.
func (r *procRunner) PluginToHost(network, address string) (string, string, error) {
	if err := r.dir.checkSocket(address); err != nil {
		err = fmt.Errorf("invalid plugin address: %w", err)
		r.mu.Lock()
		defer r.mu.Unlock()
		r.stage = StageHandshake
		r.failure = &startProblem{reason: err.Error(), err: err, fix: addressFix}
		return "", "", err
	}
	return network, address, nil
}

// HostToPlugin is unused, because plugins never dial the host.
func (r *procRunner) HostToPlugin(network, address string) (string, string, error) {
	return network, address, nil
}

// Wait blocks until the process has been reaped.
func (r *procRunner) Wait(context.Context) error {
	if c := r.currentChild(); c != nil {
		<-c.done
	}
	return nil
}

// exitGrace is how long a process may take to finish exiting after it closes stdout.
const exitGrace = 100 * time.Millisecond

// Kill kills the process, or prevents it from starting. go-plugin calls Kill as soon as
// stdout closes. In that case Kill first waits for exitGrace, so that an exiting
// process keeps its real exit status.
func (r *procRunner) Kill(ctx context.Context) error {
	r.mu.Lock()
	r.stopped = true
	c, stdoutClosed := r.child, r.stdoutClosed
	r.mu.Unlock()
	if c == nil {
		return nil
	}
	if stdoutClosed {
		monitor.AwaitFor(ctx, c.done, exitGrace)
	}
	c.kill()
	return nil
}

func (r *procRunner) currentChild() *child {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.child
}

func (r *procRunner) setStage(s Stage) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stage = s
}

func (r *procRunner) currentStage() Stage {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stage
}

func (r *procRunner) currentFailure() *startProblem {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.failure
}

// outputExcerpt returns the start of the plugin's stdout for an error message. If
// stdout was empty, it uses the retained stderr lines.
func (r *procRunner) outputExcerpt() string {
	r.mu.Lock()
	text := r.earlyStdout.String()
	r.mu.Unlock()
	if text == "" && r.logs != nil {
		text = strings.Join(r.logs.tail.lines(), "\n")
	}
	return truncateOutput(strings.TrimSpace(text))
}

// Stdout returns a reader that yields only the handshake line.
func (r *procRunner) Stdout() io.ReadCloser { return r.handshake.r }

// Stderr returns an empty reader, because logBridge reads the real stderr.
func (r *procRunner) Stderr() io.ReadCloser { return emptyReader{} }

// Name returns the executable's path.
func (r *procRunner) Name() string { return r.program.path }

// ID returns the PID. It must not be empty, or go-plugin's Kill would do nothing.
func (r *procRunner) ID() string {
	if c := r.currentChild(); c != nil {
		return strconv.Itoa(c.pid)
	}
	return "not started"
}

// Diagnose returns "", because spawnedBackend.diagnose explains startup failures.
func (r *procRunner) Diagnose(context.Context) string { return "" }

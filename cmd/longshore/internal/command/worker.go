// SPDX-License-Identifier: Apache-2.0

package command

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"strconv"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/childproc"
)

const (
	// exitGrace is how long a worker may take to exit after its input is closed.
	exitGrace = 5 * time.Second
	// readPoll is how often a starting worker's input is checked, because a pipe does not report a read.
	readPoll = 20 * time.Millisecond
	// firstWrite is half of a pipe's buffer.
	firstWrite = 32 << 10
	// maxReply leaves room for the largest payload in base64.
	maxReply = 2 * maxPayload
)

// errRunAgain means that a worker exited before it handled its message, so another must get it.
var errRunAgain = errors.New("the command exited before it handled the message")

// worker is one process of a persistent command. It handles one message at a time.
type worker struct {
	command   *Command
	cmd       *exec.Cmd
	group     *childproc.Group
	terminate context.CancelFunc
	exited    chan struct{}
	waitErr   error // the result of cmd.Wait; valid once exited is closed

	stdin, stdout *os.File
	childStdin    *os.File // the read end of stdin, kept open to count unread bytes
	replies       *bufio.Reader
	stderr        lineLogger

	hasStarted bool // the process has replied, or has read the space of awaitStart
	stopped    bool
}

// startWorker starts a process for the subscription of in.
func startWorker(c *Command, in Input) (*worker, error) {
	childStdin, stdin, err := childproc.InputPipe()
	if err != nil {
		return nil, c.startError(err)
	}
	stdout, childOut, err := childproc.OutputPipe()
	if err != nil {
		closeAll(childStdin, stdin)
		return nil, c.startError(err)
	}
	defer closeAll(childOut)
	env := subscriptionEnvironment(c.Env, in)
	ctx, terminate := context.WithCancel(context.Background())
	cmd, group := c.newCmd(ctx, env)
	w := &worker{
		command: c, cmd: cmd, group: group, terminate: terminate, exited: make(chan struct{}),
		stdin: stdin, stdout: stdout, childStdin: childStdin, replies: bufio.NewReaderSize(stdout, 64<<10), stderr: lineLogger{command: c},
	}
	w.cmd.Stdin, w.cmd.Stdout, w.cmd.Stderr = childStdin, childOut, &w.stderr
	started := make(chan error)
	go w.supervise(started)
	if err := <-started; err != nil {
		w.stop(0)
		return nil, c.startError(err)
	}
	return w, nil
}

// supervise starts the process and waits for it. It pins the OS thread, because Linux
// sends the parent-death signal when the starting thread exits.
func (w *worker) supervise(started chan<- error) {
	defer close(w.exited)
	defer childproc.Pin()()
	err := w.group.Start()
	started <- err
	if err != nil {
		return
	}
	w.waitErr = w.cmd.Wait()
	w.group.Kill()
	w.stderr.flush()
	closeAll(w.stdin) // unblock a pending write of a request
}

// awaitStart sends a space, which JSON allows before a request, and waits until the process has read it.
// No message can be to blame for a failure. The worker has stopped if it failed, or exited after the read.
func (w *worker) awaitStart(ctx context.Context) error {
	stray := limitedBuffer{max: maxLoggedBytes}
	defer w.command.logOutput("stdout", &stray)
	deadline := time.Now().Add(w.command.Timeout)
	sent, _ := w.stdin.WriteString(" ") // this fails only if the process has exited, which the read reports
	isUnread := childproc.WatchInput(w.childStdin, w.stdin)
	for {
		w.setDeadline(time.Now().Add(readPoll))
		_, err := io.Copy(&stray, w.stdout) // a process that logs a lot at startup would otherwise block
		isRunning := errors.Is(err, os.ErrDeadlineExceeded)
		switch {
		case isRunning && !isUnread():
			w.hasStarted = true
			return nil
		case isRunning && ctx.Err() == nil && time.Now().Before(deadline):
			continue
		}
		if err := w.fail(ctx, sent, &stray, err, ""); errors.Is(err, ErrStart) {
			return err
		}
		return ctx.Err()
	}
}

// exchange sends a request and waits for its reply. It stops the worker if none comes.
func (w *worker) exchange(ctx context.Context, in Input) (core.Message, error) {
	w.setDeadline(time.Now().Add(w.command.Timeout))
	defer context.AfterFunc(ctx, func() { w.setDeadline(time.Now()) })()

	id := strconv.FormatUint(rand.Uint64(), 36)
	w.stderr.sinceRequest.Store(0)
	sent, err := w.send(encodeRequest(id, in))
	stray, advice := limitedBuffer{max: maxLoggedBytes}, defaultAdvice
	defer w.command.logOutput("stdout", &stray)
	for err == nil {
		var line []byte
		// A worker may exit after a reply that lacks its newline.
		if line, err = w.readLine(); err != nil && !errors.Is(err, io.EOF) {
			break
		}
		other, text, why := findReply(id, line)
		_, _ = stray.Write(other)
		if text != nil {
			w.hasStarted = true
			return decodeReply(text)
		}
		advice = cmp.Or(why, advice)
	}
	return core.Message{}, w.fail(ctx, sent, &stray, err, advice)
}

// send writes a request, and returns how many bytes it wrote. Windows counts no byte of an interrupted write,
// even if the process has read some. So the first write fits into the pipe, and shows whether it has.
func (w *worker) send(request []byte) (int, error) {
	sent, err := w.stdin.Write(request[:min(len(request), firstWrite)])
	if err != nil || sent == len(request) {
		return sent, err
	}
	rest, err := w.stdin.Write(request[sent:])
	return sent + rest, err
}

// readLine reads one line. It avoids bufio.Scanner, which takes quadratic time on a
// long line that arrives in small reads.
func (w *worker) readLine() (line []byte, err error) {
	for err = bufio.ErrBufferFull; errors.Is(err, bufio.ErrBufferFull); {
		var part []byte
		part, err = w.replies.ReadSlice('\n')
		if len(line)+len(part) > maxReply {
			return nil, bufio.ErrTooLong
		}
		line = append(line, part...)
	}
	return line, err
}

func (w *worker) setDeadline(t time.Time) {
	// These fail only on a closed pipe, which the next read or write reports.
	_ = w.stdin.SetWriteDeadline(t)
	_ = w.stdout.SetReadDeadline(t)
}

// fail stops a worker that did not reply, and returns an error that explains why. sent
// is the number of request bytes written.
func (w *worker) fail(ctx context.Context, sent int, stdout *limitedBuffer, cause error, advice string) error {
	timedOut, tooLong := errors.Is(cause, os.ErrDeadlineExceeded), errors.Is(cause, bufio.ErrTooLong)
	grace := exitGrace
	if timedOut || tooLong {
		grace = 0
	}
	received := w.stop(grace) < int64(sent)
	stderr := w.stderr.recent.end()
	if received { // earlier output is about other messages, whose data must stay out of this one's dead letter
		stderr = lastBytes(stderr, int(min(w.stderr.sinceRequest.Load(), maxTailBytes)))
	}
	err := w.command.exitError(w.cmd.ProcessState, timedOut, stdout.end(), stderr, w.waitErr)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case tooLong:
		return fmt.Errorf("command %s: output line exceeds the limit of %d bytes; send a smaller reply", w.command.Path, maxReply)
	case timedOut && !received && !w.hasStarted:
		return fmt.Errorf("%w: it never read its input: %w; raise exec.timeout if it needs longer to start", ErrStart, err)
	case timedOut:
		return fmt.Errorf("%w; %s", err, advice)
	case !received && w.hasStarted:
		w.command.Logger.Info("restarting command", "reason", err.Error())
		return errRunAgain
	case !received && !Interrupted(err):
		return fmt.Errorf("%w: it exited without reading a message: %w", ErrStart, err)
	}
	return fmt.Errorf("no reply: %w", err)
}

// stop closes the worker's input, terminates it after grace, and returns the number of
// bytes that it never read.
func (w *worker) stop(grace time.Duration) int64 {
	w.stopped = true
	closeAll(w.stdin)
	timer := time.AfterFunc(grace, w.terminate)
	<-w.exited
	timer.Stop()
	w.terminate()
	unread, _ := io.Copy(io.Discard, w.childStdin)
	closeAll(w.childStdin, w.stdout)
	return unread
}

func closeAll(files ...*os.File) {
	for _, f := range files {
		_ = f.Close() // pipes have nothing to flush
	}
}

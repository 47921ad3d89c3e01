// SPDX-License-Identifier: Apache-2.0

package service

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/app/serve"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/hostlink"
)

// minCleanupTime lets the cleanups run even if a stuck handler has used up the shutdown timeout.
const minCleanupTime = time.Second

// lifecycle runs the phases that [App] describes.
type lifecycle struct {
	app         *App
	host        hostlink.Lifecycle
	startExport func() // starts the telemetry export
}

func (l lifecycle) run(ctx context.Context, setup func(context.Context, *App) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	settingUp := startTask(ctx, func(ctx context.Context) error { return setup(ctx, l.app) })
	monitor.Await(ctx, settingUp.done)
	servers := l.app.endSetup()
	if err := setupError(ctx, settingUp); err != nil {
		cancel()
		return l.abandonSetup(settingUp, servers, err)
	}

	l.startExport()
	if len(servers) > 0 {
		l.host.StayUp()
	}
	hostCtx, stopHost := context.WithCancel(context.WithoutCancel(ctx)) // the host must keep running until the HTTP requests have finished
	defer stopHost()
	running := startTask(hostCtx, l.host.Run)
	serveErr := l.serve(ctx, servers)
	cancel()

	shutdown, release := l.host.BeginShutdown()
	defer release()
	requestsErr := servers.shutdown(shutdown)
	stopHost()
	<-running.done
	return result(running.err, serveErr, requestsErr, l.cleanUp(shutdown))
}

// setupError returns the error that prevents startup, or nil. Call it once ctx is done or Setup has returned.
func setupError(ctx context.Context, settingUp *task) error {
	switch {
	case ctx.Err() != nil:
		return &host.StartError{Err: fmt.Errorf("interrupted: %w", ctx.Err())}
	case settingUp.err != nil:
		return &host.StartError{Err: fmt.Errorf("setup: %w", settingUp.err)}
	}
	return nil
}

// abandonSetup releases what a failed or interrupted Setup has opened.
func (l lifecycle) abandonSetup(settingUp *task, servers httpServers, cause error) error {
	shutdown, release := l.host.BeginShutdown()
	defer release()
	var stuck error
	if !monitor.Await(shutdown, settingUp.done) {
		stuck = unfinished(shutdown, "Setup")
	}
	return result(cause, stuck, servers.shutdown(shutdown), l.cleanUp(shutdown))
}

// serve starts the servers once the host has started. It returns when ctx ends, the host begins to
// shut down or a server fails.
func (l lifecycle) serve(ctx context.Context, servers httpServers) error {
	var failed <-chan error
	for {
		phase, changed := l.host.Phase()
		if phase == hostlink.Stopping {
			return nil
		}
		if phase == hostlink.Serving && failed == nil {
			failed = servers.start(l.app.log)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		case err := <-failed:
			return err
		}
	}
}

func (l lifecycle) cleanUp(shutdown context.Context) error {
	if deadline, ok := shutdown.Deadline(); ok && time.Until(deadline) < minCleanupTime {
		grace, cancel := l.host.Grace(minCleanupTime)
		defer cancel()
		return l.app.runCleanups(grace)
	}
	return l.app.runCleanups(shutdown)
}

// result joins the host's error with the application's. It drops the host's error for an interrupted startup
// if there are other errors, because [host.RunUntilSignal] would report the joined error as a success.
func result(hostErr error, appErrs ...error) error {
	appErr := errors.Join(appErrs...)
	if start, ok := errors.AsType[*host.StartError](hostErr); ok && appErr != nil && errors.Is(start.Err, context.Canceled) {
		return appErr
	}
	return errors.Join(hostErr, appErr)
}

// unfinished returns the error for work that was abandoned when ctx ended.
func unfinished(ctx context.Context, what string) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return fmt.Errorf("%s did not finish", what)
	}
	return fmt.Errorf("%w: %s did not finish; shorten that work, or raise host.WithDrainLimit", serve.ErrShutdownTimeout, what)
}

// task is a function call that runs on its own goroutine, so that shutdown can abandon it.
type task struct {
	done chan struct{}
	err  error // the call's result; valid once the channel done is closed
}

func startTask(ctx context.Context, f func(context.Context) error) *task {
	t := &task{done: make(chan struct{}), err: errors.New("the function called runtime.Goexit")}
	go func() {
		defer close(t.done)
		t.err = f(ctx)
	}()
	return t
}

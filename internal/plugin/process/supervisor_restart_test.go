// SPDX-License-Identifier: Apache-2.0

package process

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/testplugin/control"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// A plugin that keeps crashing opens the circuit breaker, and the error includes its stderr. An Optional
// plugin recovers once a working version is installed.
func TestCrashLoop(t *testing.T) {
	run := func(t *testing.T, p RestartPolicy, o func() Options, up chan<- uint64) error {
		ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
		defer cancel()
		return NewSupervisor(func(ctx context.Context, n uint64) (Generation, error) {
			p, err := Start(ctx, n, o())
			if err != nil {
				return nil, err
			}
			return p, nil
		}, p, Hooks{Up: func(ctx context.Context, g Generation) error {
			_, err := g.Link().Configure(ctx, &transportpb.ConfigureRequest{Endpoint: "in", Generation: g.Generation(), Settings: []byte("{}")})
			if err != nil { // the plugin crashed before it responded
				return err
			}
			if up != nil {
				up <- g.Generation()
				if g.Generation() > 3 {
					cancel()
				}
			}
			return nil
		}}).Run(ctx)
	}
	t.Run("breaker", func(t *testing.T) {
		o := optionsForMode(t, "exits")
		began := time.Now()
		err := run(t, RestartPolicy{First: time.Millisecond}, func() Options { return o }, nil)
		var crash *CrashError
		var exit *ExitError
		if !errors.As(err, &crash) || !errors.As(err, &exit) {
			t.Fatalf("got %v", err)
		}
		t.Log(err)
		if crash.Crashes != 5 || exit.Exit.Code != 3 || crash.Since.Before(began) ||
			!strings.Contains(strings.Join(crash.Stderr, "\n"), "cannot reach the licence server") {
			t.Errorf("got %+v, %+v", crash, exit)
		}
	})
	t.Run("optional", func(t *testing.T) {
		bad := optionsForMode(t, "exit")
		starts := 0
		up := make(chan uint64, 16)
		err := run(t, RestartPolicy{First: time.Millisecond, Crashes: 2, Retry: 10 * time.Millisecond, Optional: true}, func() Options {
			starts++
			if starts == 4 {
				t.Setenv(control.EnvMode, "") // from now on, the plugin works
			}
			return bad
		}, up)
		if err != nil {
			t.Fatal(err)
		}
		if n := <-up; n != 4 {
			t.Errorf("up with generation %d", n)
		}
	})
	t.Run("a panic's first line", func(t *testing.T) {
		o := optionsForMode(t, "goroutine-panics")
		var log logtest.Log
		o.Logger = log.Logger()
		p := start(t, o)
		_, _ = p.Link().Configure(t.Context(), nil)
		waittest.Receive(t, p.Done())
		end(t.Context(), t, p)
		if got := p.Stderr(); len(got) == 0 || got[0] != "panic: lost my mind" {
			t.Errorf("got %q", got)
		}
		if len(log.Lines("level=ERROR", "panic: lost my mind", "generation=1", "plugin=test", "pid=")) == 0 {
			t.Errorf("not in the log:\n%s", log.String())
		}
	})
}

// Killing the host leaves no plugin process or file behind.
func TestHostIsKilledUnderLoad(t *testing.T) {
	t.Parallel()
	h := startHost(t, hostSetup{})
	h.next("flow")
	h.signal(syscall.SIGKILL)
	h.waitGone()
}

// A 100 KiB log record reaches the host's log intact, with the plugin's name, endpoint, generation and PID.
func TestLogOfAPlugin(t *testing.T) {
	o := optionsForMode(t, "logs")
	o.Endpoint = "in"
	var log logtest.Log
	o.Logger = log.Logger()
	p := start(t, o)
	configure(t, p)
	end(t.Context(), t, p)
	if len(log.Lines("level=WARN", "long record", strings.Repeat("l", 100<<10), "number=7", "plugin=test", "endpoint=in", "generation=1", "pid=")) == 0 {
		t.Error("the record is not in the log")
	}
}

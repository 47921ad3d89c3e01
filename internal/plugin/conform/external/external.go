// SPDX-License-Identifier: Apache-2.0

// Package external lets the conformance suite reach a transport's broker through
// commands, which can be written in any language. An injector publishes test messages.
// A collector reports the messages that the plugin published.
//
// Each command runs without a shell, in its own process group. It inherits this
// process's environment, plus:
//
//	LONGSHORE_CONFORM_NAME      the subscription or destination
//	LONGSHORE_CONFORM_DIR       the case's directory
//	LONGSHORE_CONFORM_SETTINGS  the plugin's settings, as JSON
//
// If the plugin uses the host's standard input and output, descriptor 3 is the other
// end of the pipe. An injector writes the plugin's input to it, and a collector reads
// the plugin's output. On Windows, the pipe is an inherited handle, whose number is in
// LONGSHORE_CONFORM_HANDLE.
//
// Each message is a JSON line with ordered headers. Values and payload are base64:
//
//	{"name":"orders","headers":[["trace","AAE="],["trace",""]],"payload":"aGVsbG8="}
//
// An injector reads messages without a name from standard input, and exits with status
// 0 once the broker has them all. A collector prints {"ready":true} once it is
// subscribed, then a line per message until SIGTERM, or on Windows until it is killed.
// A missing name means the destination.
//
// # Caveats
//
//   - Processes that a command leaves in its process group are killed.
//   - A collector that exits by itself has failed, as has any command with a nonzero
//     status. The error includes the last line of its standard error.
package external

import (
	"context"
	"errors"
	"os"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/plugin/conform"
)

// Environment variables passed to each command.
const (
	EnvName     = "LONGSHORE_CONFORM_NAME"
	EnvDir      = "LONGSHORE_CONFORM_DIR"
	EnvSettings = "LONGSHORE_CONFORM_SETTINGS"
)

// Inject returns a function for conform.Subject that runs a command for each
// call. It may be called from any goroutine.
func Inject(command []string) func(ctx context.Context, place conform.Place, messages []core.Message) error {
	return func(ctx context.Context, place conform.Place, messages []core.Message) error {
		in := &encoder{remaining: messages}
		p := &program{role: "injector", command: command, env: environment(place), pipe: place.Stdin, stdin: in}
		if err := p.run(ctx); err != nil {
			return err
		}
		if !in.done {
			return p.newError("it exited with status 0 before it had read all messages", nil)
		}
		return nil
	}
}

// Collect returns a function for conform.Subject that runs a command until the context
// ends, and then returns nil. It may be called from any goroutine.
func Collect(command []string) func(ctx context.Context, place conform.Place, ready func(), onMessage func(core.Message)) error {
	return func(ctx context.Context, place conform.Place, ready func(), onMessage func(core.Message)) error {
		running, stop := context.WithCancelCause(ctx)
		defer stop(nil)
		d := &decoder{name: place.Name, onReady: ready, onMessage: onMessage}
		out := &lineWriter{max: maxLine, onLine: d.decodeLine, onError: stop}
		p := &program{role: "collector", command: command, env: environment(place), pipe: place.Stdout, stdout: out}
		err := p.run(running)
		var lineErr *LineError
		switch {
		case errors.As(context.Cause(running), &lineErr):
			return p.newError("", lineErr)
		case ctx.Err() != nil:
			return nil
		case err != nil:
			return err
		}
		return p.newError("it exited with status 0 before it was ended", nil)
	}
}

// Create returns a function for conform.Subject that runs a command. The command must
// exit with status 0 once the topic or queue exists.
func Create(command []string) func(ctx context.Context, place conform.Place) error {
	return runOnce("create command", command)
}

// Refuse returns a function for conform.Subject that runs a command. The command must
// exit with status 0 once the broker refuses messages for the destination.
func Refuse(command []string) func(ctx context.Context, place conform.Place) error {
	return runOnce("refuse command", command)
}

// Switch returns a hook that runs a command with the further argument "on" or "off".
func Switch(role string, command []string) conform.Switch {
	return func(ctx context.Context, place conform.Place, on bool) error {
		state := "off"
		if on {
			state = "on"
		}
		return runOnce(role, append(slices.Clone(command), state))(ctx, place)
	}
}

// Disconnect returns a function for conform.Subject that runs a command. The command
// must exit with status 0 once it has cut the plugin's connection.
func Disconnect(command []string) func(ctx context.Context, place conform.Place) error {
	return runOnce("disconnect command", command)
}

// Restart returns a function for conform.Subject that runs a command. The command must
// exit with status 0 once the broker accepts connections again.
func Restart(command []string) func(ctx context.Context, place conform.Place) error {
	return runOnce("restart command", command)
}

func runOnce(role string, command []string) func(ctx context.Context, place conform.Place) error {
	return func(ctx context.Context, place conform.Place) error {
		p := &program{role: role, command: command, env: environment(place)}
		return p.run(ctx)
	}
}

func environment(place conform.Place) []string {
	// If a variable is set twice, the last value wins.
	return append(os.Environ(), EnvName+"="+place.Name, EnvDir+"="+place.Dir, EnvSettings+"="+string(place.Settings))
}

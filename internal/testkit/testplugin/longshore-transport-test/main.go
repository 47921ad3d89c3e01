// SPDX-License-Identifier: Apache-2.0

// Command longshore-transport-test is a misbehaving plugin for the tests of package
// process. The variable LONGSHORE_TEST_MODE selects the misbehavior.
package main

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/testplugin/control"
	"github.com/longshore-go/longshore/pluginapi"
)

func main() {
	mode := os.Getenv(control.EnvMode)
	control.At("exec")
	switch mode {
	case "exit": // exit before the handshake
		fmt.Fprintln(os.Stderr, "no license file")
		os.Exit(3)
	case "silent":
		hang()
	case "noise": // print a line before the handshake, as a library's init function might
		writeStdout("Welcome to the banner library\n")
	case "flood": // print a long text without a newline, so that the handshake's line is too long
		writeStdout(strings.Repeat("x", 100<<10) + "1|1|unix|/nowhere|grpc\n")
		hang()
	case "garbage":
		writeStdout(strings.Repeat("no handshake ", 40) + "\n")
		hang()
	case "version":
		writeStdout("1|99|unix|/nowhere|grpc\n")
		hang()
	case "core":
		writeStdout("7|1|unix|/nowhere|grpc\n")
		hang()
	case "netrpc":
		writeStdout("1|1|unix|/nowhere|netrpc\n")
		hang()
	case "tcp":
		writeStdout("1|1|tcp|127.0.0.1:0|grpc\n")
		hang()
	case "closes-stdout":
		_ = syscall.Close(syscall.Stdout)
		hang()
	case "outside", "mute", "bare", "raw", "gone":
		serveRaw(mode)
	case "chatty":
		serveChatty()
	case "grandchild":
		startGrandchild(false)
	case "runaway":
		startGrandchild(true)
	}
	pluginapi.Serve(&transport{mode: mode})
}

// writeStdout prints to standard output, which plugins must use only for the handshake.
func writeStdout(text string) { _, _ = os.Stdout.WriteString(text) }

// startGrandchild starts a process that inherits stdout and stderr and outlives the
// plugin. If newSession is set, the process gets its own Unix session.
func startGrandchild(newSession bool) {
	c := sleeper(newSession)
	c.Stdout, c.Stderr = os.Stdout, os.Stderr
	if err := c.Start(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	_ = os.WriteFile(os.Getenv(control.EnvArg), fmt.Appendf(nil, "%d", c.Process.Pid), 0o600)
}

// printNoise writes stray output after the handshake.
func printNoise() {
	writeStdout("printed by fmt\n")
	fmt.Fprintln(os.Stderr, "printed to stderr")
	_, _ = syscall.Write(syscall.Stdout, []byte("written to descriptor 1\n"))
	writeStdout(strings.Repeat("y", 200<<10) + "\n")
}

// exitSoon returns at once, and makes the process exit 50 ms later to simulate a crash.
func exitSoon(status int) {
	time.AfterFunc(50*time.Millisecond, func() {
		fmt.Fprintln(os.Stderr, "cannot reach the licence server")
		os.Exit(status)
	})
}

// hang blocks until the process is killed. In a build without cgo an empty select
// would crash with a deadlock error instead.
func hang() {
	control.At("hang")
	for {
		time.Sleep(time.Hour)
	}
}

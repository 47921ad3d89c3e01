// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/go-plugin"
	"google.golang.org/grpc"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/childproc"
	"github.com/longshore-go/longshore/internal/wire/handshake"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Serve runs t as a plugin and never returns. Call it from the main function of
// longshore-transport-<name>.
//
// When a host starts the plugin, Serve runs until standard input reaches EOF, which
// means that the host has exited. It then stops receiving and settling, flushes
// accepted publishes for up to one second and exits.
//
// When run from a shell, --describe prints the transport's description as JSON, and
// --listen prints an address that hosts can attach to for debugging. Otherwise the
// plugin prints its usage and exits with status 1. Windows does not support --listen.
//
// # Caveats
//
// Under a host, os.Stdin is empty, and writes to os.Stdout and os.Stderr appear as
// warnings in the host's log; use Settings.Logger instead. SIGINT, SIGTERM, SIGHUP
// and SIGPIPE are ignored, because the host controls shutdown.
//
// On Windows, a program that the plugin starts ends with the plugin only if it was started
// after the call to Serve.
func Serve(t Transport) {
	if os.Getenv(handshake.CookieKey) != handshake.CookieValue {
		os.Exit(runStandalone(t, os.Args[1:]))
	}
	if versions := os.Getenv(handshake.EnvVersions); !slices.Contains(strings.Split(versions, ","), strconv.Itoa(handshake.Version)) {
		// Exit here, because go-plugin would announce its version despite the mismatch.
		fmt.Fprintf(os.Stderr, "%s uses plugin protocol version %d, but the host supports %q: install compatible versions\n",
			filepath.Base(os.Args[0]), handshake.Version, versions)
		os.Exit(1)
	}
	keepTimerPending()
	p := newPlugin(t)
	go p.exitWithHost()
	p.serve()
	if !p.handshakeStarted.Load() {
		// go-plugin failed before the handshake and has logged why. Exit so that the
		// host stops waiting. Remove the socket directory first, because the host may
		// have exited and cannot do it.
		removeRunDir(os.Getenv(handshake.EnvRunDir))
		os.Exit(1)
	}
	select {} // block until exitWithHost ends the process
}

// keepTimerPending limits a stall of the Go runtime to one second. If a goroutine enters a
// blocking system call just as the collector stops the world, the whole process freezes until the
// next timer is due, or for a minute if there is none. The read in exitWithHost is such a call.
func keepTimerPending() { time.AfterFunc(time.Second, keepTimerPending) }

// hostSignals returns the signals that a terminal or service manager sends to both host
// and plugin. The plugin must survive them, because the host still needs it to drain.
func hostSignals() []os.Signal {
	return []os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE}
}

// pluginProcess is the state of a plugin that a host started.
type pluginProcess struct {
	server *server
	stdin  *os.File // reaches EOF when the host exits
	stdout *os.File // carries go-plugin's handshake line; redirectOutput then points it at stderr
	stderr *os.File // goes to the host's log
	log    *slog.Logger

	handshakeStarted atomic.Bool // go-plugin is about to write the handshake
	redirectOnce     sync.Once   // makes redirectOutput run only once
}

func newPlugin(t Transport) *pluginProcess {
	p := &pluginProcess{stdin: os.Stdin, stdout: os.Stdout, stderr: os.Stderr}
	// Catch the signals instead of ignoring them, because child processes would inherit
	// an ignored signal. The channel is never read.
	signal.Notify(make(chan os.Signal, 1), hostSignals()...)
	if null, err := os.Open(os.DevNull); err == nil {
		os.Stdin = null // hide the real stdin from the transport; only exitWithHost may read it
	}
	level := new(slog.LevelVar)
	p.log = newLogger(p.stderr, level)
	options := serverOptions{Logger: p.log, Level: level}
	if err := childproc.BindChildren(); err != nil {
		p.log.Warn("programs that this plugin starts may outlive it", "error", err)
	}
	if os.Getenv(handshake.EnvStdio) == "1" {
		var err error
		if options.Stdio, err = inheritedStdio(); err != nil {
			p.log.Error("use the host's standard input and output", "error", err)
		}
	}
	p.server = newServer(t, options)
	return p
}

// serve runs go-plugin's gRPC server until it stops.
func (p *pluginProcess) serve() {
	plugin.Serve(&plugin.ServeConfig{
		HandshakeConfig: plugin.HandshakeConfig{
			ProtocolVersion:  handshake.Version,
			MagicCookieKey:   handshake.CookieKey,
			MagicCookieValue: handshake.CookieValue,
		},
		Plugins: plugin.PluginSet{handshake.PluginKey: grpcPlugin{process: p}},
		GRPCServer: func(o []grpc.ServerOption) *grpc.Server {
			p.handshakeStarted.Store(true)
			return grpc.NewServer(append(o, link.ServerOptions()...)...)
		},
		Logger: hclog.New(&hclog.LoggerOptions{Level: hclog.Warn, Output: p.stderr, JSONFormat: true}),
	})
}

// grpcPlugin implements go-plugin's GRPCPlugin interface.
type grpcPlugin struct {
	plugin.NetRPCUnsupportedPlugin
	process *pluginProcess
}

// GRPCServer registers the transport's service.
func (g grpcPlugin) GRPCServer(_ *plugin.GRPCBroker, r *grpc.Server) error {
	link.Register(r, describeHook{server: g.process.server, before: g.process.redirectOutput})
	return nil
}

// GRPCClient always fails, because only hosts are clients.
func (grpcPlugin) GRPCClient(context.Context, *plugin.GRPCBroker, *grpc.ClientConn) (any, error) {
	return nil, newFault(core.FaultUnsupported, "a plugin cannot act as a host")
}

// describeHook wraps a server to run a function before each Describe, which is the
// host's first call.
type describeHook struct {
	*server
	before func()
}

// Describe runs the hook and then the server's Describe.
func (h describeHook) Describe(ctx context.Context, r *transportpb.DescribeRequest) (*transportpb.DescribeResponse, error) {
	h.before()
	return h.server.Describe(ctx, r)
}

// redirectOutput sends standard output and error to the host's log. It undoes
// go-plugin's replacement of os.Stdout and os.Stderr with pipes that the host might not
// read. It also redirects descriptor 1, which C libraries and child processes write to.
// That is safe once the handshake has been written there.
func (p *pluginProcess) redirectOutput() {
	p.redirectOnce.Do(func() {
		stdout, err := redirect(p.stdout, p.stderr)
		if err != nil {
			p.log.Warn("redirect standard output", "error", err)
		}
		os.Stdout, os.Stderr = stdout, p.stderr
	})
}

// SPDX-License-Identifier: Apache-2.0

//go:build unix

// Command longshore-transport-faulty is a test plugin that keeps durable queues in a
// directory. It was written from docs/internals/protocol.md alone, with gRPC and the generated
// messages but without the SDK or go-plugin. It follows the protocol unless the setting
// "defect", or a file named "defect" beside the executable, names a defect from package
// faulty.
//
// A publisher appends each message to a queue, which the store opens by name and backs
// with a journal file. A subscription takes messages from the queue while it has
// credit. The host's verdict then removes or requeues each one.
package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"google.golang.org/grpc"

	"github.com/longshore-go/longshore/internal/testkit/faulty"
)

const (
	cookie  = "6c6f6e6773686f7265"
	version = "1" // protocol version
	// maxMessageSize limits gRPC messages in both directions.
	maxMessageSize = 65 << 20
)

func main() {
	p := newPlugin()
	behavior, err := loadBehavior()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	p.behavior.Store(behavior)
	splitsLogLines.Store(behavior.SplitsLogLines)
	if os.Getenv("LONGSHORE_PLUGIN") != cookie && !behavior.IgnoresCookie {
		fmt.Fprintln(os.Stderr, "longshore-transport-faulty is a plugin: a longshore host starts it")
		os.Exit(1)
	}
	go p.exitWithHost()
	if !behavior.DiesOnSignal {
		signal.Ignore(syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	}
	if err := p.serve(); err != nil {
		logf(levelError, "%v", err)
		os.Exit(1)
	}
}

// loadBehavior returns the behavior that the file "defect" beside the executable selects.
func loadBehavior() (*faulty.Behavior, error) {
	name := ""
	if exe, err := os.Executable(); err == nil {
		if text, err := os.ReadFile(filepath.Join(filepath.Dir(exe), "defect")); err == nil {
			name = strings.TrimSpace(string(text))
		}
	}
	c, ok := faulty.Find(name)
	if !ok {
		return nil, fmt.Errorf("read the file \"defect\" beside the plugin: unknown defect %q", name)
	}
	return c, nil
}

func (p *plugin) serve() error {
	hostVersions := os.Getenv("PLUGIN_PROTOCOL_VERSIONS")
	if !slices.Contains(strings.Split(hostVersions, ","), version) && !p.behavior.Load().IgnoresVersion {
		return fmt.Errorf("the host speaks versions %q of the protocol, this plugin speaks version %s", hostVersions, version)
	}
	socket := filepath.Join(os.Getenv("PLUGIN_UNIX_SOCKET_DIR"), "faulty")
	l, err := (&net.ListenConfig{}).Listen(context.Background(), "unix", socket)
	if err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	g := grpc.NewServer(grpc.MaxRecvMsgSize(maxMessageSize), grpc.MaxSendMsgSize(maxMessageSize))
	g.RegisterService(serviceDesc(), p)
	announced := version
	if p.behavior.Load().AnnouncesNewest {
		announced = slices.Max(strings.Split(hostVersions, ","))
	}
	if _, err := fmt.Fprintf(os.Stdout, "1|%s|unix|%s|grpc|\n", announced, socket); err != nil {
		return fmt.Errorf("introduce the plugin: %w", err)
	}
	return g.Serve(l)
}

// SPDX-License-Identifier: Apache-2.0

package process

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/go-plugin"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/longshore-go/longshore/internal/wire/handshake"
	"github.com/longshore-go/longshore/internal/wire/link"
)

// newClient creates a go-plugin client. Each client can start only one process.
func newClient(r *procRunner, startTimeout time.Duration) *plugin.Client {
	return plugin.NewClient(&plugin.ClientConfig{
		HandshakeConfig: plugin.HandshakeConfig{
			ProtocolVersion:  handshake.Version,
			MagicCookieKey:   handshake.CookieKey,
			MagicCookieValue: handshake.CookieValue,
		},
		Plugins:          plugin.PluginSet{handshake.PluginKey: connPlugin{}},
		AllowedProtocols: []plugin.Protocol{plugin.ProtocolGRPC},
		RunnerFunc:       r.runnerFunc,
		SkipHostEnv:      true,
		AutoMTLS:         handshake.MutualTLS(),
		UnixSocketConfig: &plugin.UnixSocketConfig{TempDir: r.dir.path},
		// spawnedBackend.start enforces the real timeout, so this one must expire
		// later.
		StartTimeout: 2 * startTimeout,
		Logger:       hclog.NewNullLogger(),
		// A plugin that uses go-plugin without our SDK sends its os.Stdout and
		// os.Stderr here. It would block if nothing read them.
		SyncStdout:      &lineWriter{onLine: func(b []byte) { r.logs.stdout(b) }},
		SyncStderr:      &lineWriter{onLine: func(b []byte) { r.logs.stderr(b) }},
		GRPCDialOptions: dialOptions(),
	})
}

// minConnectTimeout effectively disables gRPC's 20 s connect timeout. That timer keeps
// running while the host is suspended, and would override a longer startup timeout.
const minConnectTimeout = 24 * time.Hour

func dialOptions() []grpc.DialOption {
	return append(link.DialOptions(),
		// Never close an idle connection. The socket file is removed after startup, so
		// gRPC could not reconnect.
		grpc.WithIdleTimeout(0),
		// gRPC needs no connect timeout, because the startup timeout kills the plugin.
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: minConnectTimeout}),
		grpc.WithChainStreamInterceptor(tolerateStdioFailure),
	)
}

// tolerateStdioFailure reports any failure to open go-plugin's stdio stream as
// Unavailable, which makes go-plugin continue without the stream. On other codes,
// go-plugin would leak the connection. The stream carries only printed output, so it
// should not fail startup.
func tolerateStdioFailure(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	s, err := open(ctx, desc, cc, method, opts...)
	if err != nil && strings.HasPrefix(method, "/plugin.GRPCStdio/") {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	return s, err
}

// connPlugin is a go-plugin plugin that dispenses the raw gRPC connection.
type connPlugin struct {
	plugin.NetRPCUnsupportedPlugin
}

// GRPCServer always fails, because the host is only a client.
func (connPlugin) GRPCServer(*plugin.GRPCBroker, *grpc.Server) error {
	return errors.New("the host cannot serve a plugin")
}

// GRPCClient returns the connection.
func (connPlugin) GRPCClient(_ context.Context, _ *plugin.GRPCBroker, conn *grpc.ClientConn) (any, error) {
	return conn, nil
}

// dispense starts the plugin and returns a link to it. It blocks until the plugin
// prints its handshake or is killed.
func dispense(client *plugin.Client) (link.Link, error) {
	protocol, err := client.Client()
	if err != nil {
		return nil, err
	}
	raw, err := protocol.Dispense(handshake.PluginKey)
	if err != nil {
		return nil, err
	}
	conn, ok := raw.(*grpc.ClientConn)
	if !ok {
		return nil, fmt.Errorf("dispense connection: got %T", raw)
	}
	return link.NewClient(conn), nil
}

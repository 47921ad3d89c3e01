// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/hashicorp/go-plugin"
	"google.golang.org/grpc"

	"github.com/longshore-go/longshore/internal/testkit/testplugin/control"
	"github.com/longshore-go/longshore/internal/wire/handshake"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
	"github.com/longshore-go/longshore/pluginapi"
)

// serveRaw acts like a plugin written in another language. It does its own handshake
// and parent-death detection, and serves only the Transport service.
func serveRaw(mode string) {
	signal.Ignore(syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		_ = os.RemoveAll(os.Getenv(handshake.EnvRunDir))
		os.Exit(0)
	}()
	lis, line, err := listenRaw(mode == "outside")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	control.At("handshake")
	writeStdout(line)
	switch mode {
	case "gone":
		os.Exit(4)
	case "mute":
		conn, err := lis.Accept()
		if err == nil {
			control.At("connect")
			defer func() { _ = conn.Close() }()
		}
		hang()
	case "raw":
		conn, err := lis.Accept() // stay silent until the test resumes the plugin
		if err != nil {
			os.Exit(1)
		}
		control.At("connect")
		serve(&acceptedListener{Listener: lis, conn: conn})
	}
	serve(lis)
}

// acceptedListener is a listener whose first Accept returns a connection that was
// accepted earlier.
type acceptedListener struct {
	net.Listener
	conn net.Conn
}

func (f *acceptedListener) Accept() (net.Conn, error) {
	if c := f.conn; c != nil {
		f.conn = nil
		return c, nil
	}
	return f.Listener.Accept()
}

func serve(lis net.Listener) {
	g := grpc.NewServer(link.ServerOptions()...)
	link.Register(g, pluginapi.NewInstance(&transport{}, nil, nil).Server())
	_ = g.Serve(lis)
	hang()
}

// serveChatty serves with go-plugin directly, not through pluginapi. go-plugin replaces
// os.Stdout with a pipe, so a plugin that prints a lot blocks unless the host reads
// go-plugin's stdio service.
func serveChatty() {
	plugin.Serve(&plugin.ServeConfig{
		HandshakeConfig: plugin.HandshakeConfig{
			ProtocolVersion: handshake.Version, MagicCookieKey: handshake.CookieKey, MagicCookieValue: handshake.CookieValue,
		},
		Plugins:    plugin.PluginSet{handshake.PluginKey: chattyPlugin{}},
		GRPCServer: func(o []grpc.ServerOption) *grpc.Server { return grpc.NewServer(append(o, link.ServerOptions()...)...) },
	})
	_, _ = io.Copy(io.Discard, os.Stdin)
}

type chattyPlugin struct{ plugin.NetRPCUnsupportedPlugin }

func (chattyPlugin) GRPCServer(_ *plugin.GRPCBroker, g *grpc.Server) error { //nolint:unparam // go-plugin's signature
	link.Register(g, chattyServer{pluginapi.NewInstance(&transport{}, nil, nil).Server()})
	return nil
}

func (chattyPlugin) GRPCClient(context.Context, *plugin.GRPCBroker, *grpc.ClientConn) (any, error) {
	return nil, nil
}

type chattyServer struct{ link.Server }

// Configure prints enough to fill the stdout pipe, and then configures the endpoint.
func (s chattyServer) Configure(ctx context.Context, r *transportpb.ConfigureRequest) (*transportpb.ConfigureResponse, error) {
	for range 100 {
		writeStdout(strings.Repeat("z", 4<<10) + "\n")
	}
	return s.Server.Configure(ctx, r)
}

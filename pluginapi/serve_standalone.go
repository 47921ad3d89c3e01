// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/longshore-go/longshore/internal/wire/handshake"
	"github.com/longshore-go/longshore/internal/wire/link"
)

// runStandalone handles the command line of a plugin that no host started. It returns
// the exit status.
func runStandalone(t Transport, args []string) int {
	var err error
	switch {
	case len(args) == 1 && args[0] == "--describe":
		err = printSpec(os.Stdout, t)
	case len(args) >= 1 && len(args) <= 2 && args[0] == "--listen":
		err = listen(t, args[1:])
	default:
		fmt.Fprintf(os.Stderr, "%s is a transport plugin of longshore, started by a host such as \"longshore run\"; "+
			"to run it directly, use --describe (print its description as JSON) or --listen [socket] (debug it)\n", filepath.Base(os.Args[0]))
		return 1
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", filepath.Base(os.Args[0]), err)
		return 1
	}
	return 0
}

// printSpec prints the Describe response as JSON, with schemas inline instead of in
// base64.
func printSpec(w io.Writer, t Transport) error {
	d, err := describe(slog.New(slog.DiscardHandler), t)
	if err != nil {
		return fmt.Errorf("describe transport: %w", err)
	}
	m := d.toProto()
	schemas := map[string][]byte{
		"settings_schema": m.SettingsSchema, "subscription_schema": m.SubscriptionSchema, "publish_schema": m.PublishSchema,
	}
	m.SettingsSchema, m.SubscriptionSchema, m.PublishSchema = nil, nil, nil
	raw, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(m)
	if err != nil {
		return fmt.Errorf("write description: %w", err)
	}
	fields := map[string]json.RawMessage{}
	if err := json.Unmarshal(raw, &fields); err != nil {
		return fmt.Errorf("write description: %w", err)
	}
	for name, schema := range schemas {
		if len(schema) > 0 {
			fields[name] = schema
		}
	}
	out, err := json.Marshal(fields)
	if err != nil {
		return fmt.Errorf("write description: %w", err)
	}
	var b bytes.Buffer
	if err := json.Indent(&b, out, "", "  "); err != nil {
		return fmt.Errorf("write description: %w", err)
	}
	b.WriteByte('\n')
	_, err = w.Write(b.Bytes())
	return err
}

// listen implements --listen. It serves one host at a time on a Unix socket until it is
// interrupted. The host sends no heartbeats and the plugin does not exit with the host,
// so the plugin can pause at a breakpoint. Settings.Stdio uses the plugin's own
// standard input and output instead of the host's.
func listen(t Transport, args []string) error {
	if runtime.GOOS == "windows" {
		return errors.New("--listen needs a Unix socket, which longshore does not use on Windows; debug the transport with host.Plugin.InProcess")
	}
	d, err := describe(slog.New(slog.DiscardHandler), t)
	if err != nil {
		return fmt.Errorf("describe transport: %w", err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	path, remove, err := socketPath(args)
	if err != nil {
		return err
	}
	defer remove()
	lis, err := (&net.ListenConfig{}).Listen(ctx, "unix", path)
	if err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	defer func() { _ = lis.Close() }()
	defer context.AfterFunc(ctx, func() { _ = lis.Close() })()

	fmt.Fprintf(os.Stderr, "serving transport %s until Ctrl-C; set this in the host's environment:\n", d.spec.Name)
	fmt.Fprintf(os.Stderr, "export %s=%s=%s\n", handshake.EnvReattach, d.spec.Name, path)
	for {
		conn, err := lis.Accept()
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			return fmt.Errorf("accept: %w", err)
		}
		if err := serveConn(ctx, t, conn); err != nil {
			return err
		}
	}
}

func socketPath(args []string) (path string, remove func(), err error) {
	if len(args) == 1 {
		path, err = filepath.Abs(args[0])
		return path, func() {}, err
	}
	dir, err := os.MkdirTemp("", "longshore-listen-")
	if err != nil {
		return "", nil, fmt.Errorf("make a directory for the socket: %w", err)
	}
	return filepath.Join(dir, "socket"), func() { _ = os.RemoveAll(dir) }, nil
}

// serveConn runs a new endpoint for one host connection.
func serveConn(ctx context.Context, t Transport, conn net.Conn) error {
	stdio, err := NewStdio(os.Stdin, os.Stdout)
	if err != nil {
		return err
	}
	defer func() { _ = stdio.Close() }()
	level := new(slog.LevelVar)
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: level}))
	s := newServer(t, serverOptions{Logger: log, Level: level, Stdio: stdio})
	g := grpc.NewServer(link.ServerOptions()...)
	link.Register(g, s)
	defer context.AfterFunc(ctx, g.Stop)()

	lis := newSingleConnListener(conn)
	err = g.Serve(lis)
	g.Stop()
	flush, cancel := context.WithTimeout(context.WithoutCancel(ctx), flushTimeout)
	defer cancel()
	s.closeAfterHostExit(flush)
	if err != nil && !errors.Is(err, errHostGone) && !errors.Is(err, grpc.ErrServerStopped) {
		return fmt.Errorf("serve: %w", err)
	}
	return nil
}

// errHostGone makes grpc.Server.Serve return when the connection closes.
var errHostGone = errors.New("the host has closed the connection")

// singleConnListener is a net.Listener that yields one existing connection.
type singleConnListener struct {
	net.Conn
	once     sync.Once
	accepted bool
	closed   chan struct{}
}

func newSingleConnListener(conn net.Conn) *singleConnListener {
	return &singleConnListener{Conn: conn, closed: make(chan struct{})}
}

// Accept returns the connection on the first call. Later calls block until it is
// closed.
func (l *singleConnListener) Accept() (net.Conn, error) {
	if !l.accepted {
		l.accepted = true
		return l, nil
	}
	<-l.closed
	return nil, errHostGone
}

// Close closes the connection.
func (l *singleConnListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return l.Conn.Close()
}

// Addr returns the connection's local address.
func (l *singleConnListener) Addr() net.Addr { return l.LocalAddr() }

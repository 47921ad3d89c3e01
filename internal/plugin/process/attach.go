// SPDX-License-Identifier: Apache-2.0

package process

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/longshore-go/longshore/internal/wire/handshake"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// reattachAddress returns the address of a manually started plugin from
// LONGSHORE_REATTACH. The variable is a comma-separated list of name=address pairs. An
// endpoint name takes precedence over a transport name.
func reattachAddress(o Options) (address string, ok bool) {
	found := map[string]string{}
	for entry := range strings.SplitSeq(os.Getenv(handshake.EnvReattach), ",") {
		if name, address, ok := strings.Cut(strings.TrimSpace(entry), "="); ok {
			found[name] = address
		}
	}
	if address, ok = found[o.Endpoint]; !ok || o.Endpoint == "" {
		address, ok = found[o.Name]
	}
	return address, ok
}

// attachedBackend is the backend for a manually started plugin. The plugin may be stopped at a
// breakpoint, so it gets no heartbeats and is never killed. Its generation ends when
// the connection closes.
type attachedBackend struct {
	conn      *grpc.ClientConn
	stop      context.CancelFunc
	lost      chan struct{}
	closeOnce sync.Once
}

// attach connects to a manually started plugin. It avoids go-plugin's client, which
// would kill the process on shutdown.
func attach(ctx context.Context, generation uint64, address string, o Options) (*Process, error) {
	target, err := dialTarget(address)
	if err != nil {
		return nil, o.startError("", StageConnect, &startProblem{
			reason: fmt.Sprintf("%s has an invalid address %q: %v", handshake.EnvReattach, address, err),
			fix:    "use the line that the plugin prints when it is started with --listen",
		})
	}
	conn, err := grpc.NewClient(target, append(dialOptions(), grpc.WithTransportCredentials(insecure.NewCredentials()))...)
	if err != nil {
		return nil, o.startError("", StageConnect, &startProblem{reason: errorText(err), err: err})
	}
	startCtx, cancel := context.WithTimeoutCause(ctx, o.StartTimeout, errStartTimeout)
	defer cancel()
	l := link.NewClient(conn)
	description, err := l.Describe(startCtx, &transportpb.DescribeRequest{Host: o.Host})
	if err == nil && description.GetName() != o.Name {
		err = fmt.Errorf("the plugin implements transport %q", description.GetName())
	}
	if err != nil {
		_ = conn.Close()
		return nil, o.startError("", StageDescribe, &startProblem{
			reason: fmt.Sprintf("attach to %s (from %s): %v", address, handshake.EnvReattach, err), err: err,
			fix: "start the plugin manually with --listen, or unset the variable",
		})
	}
	o.Heartbeat = -1
	watchCtx, stop := context.WithCancel(context.Background())
	a := &attachedBackend{conn: conn, stop: stop, lost: make(chan struct{})}
	go a.watch(watchCtx)
	log := o.logger(generation, 0)
	log.Log(ctx, slog.LevelWarn, "attached to a manually started plugin; heartbeats and process restarts are disabled",
		"address", address, "version", description.GetVersion())
	return &Process{backend: a, options: o, generation: generation, log: log, link: l, description: description}, nil
}

// dialTarget converts an address to a gRPC target. The connection is unencrypted, so
// only local addresses are allowed.
func dialTarget(address string) (string, error) {
	path, unix := strings.CutPrefix(address, "unix:")
	if unix || filepath.IsAbs(address) {
		if !filepath.IsAbs(path) {
			return "", errors.New("the socket path is not absolute")
		}
		return "unix:" + path, nil
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return "", errors.New("expected a socket path or host:port")
	}
	if ip := net.ParseIP(host); host != "localhost" && (ip == nil || !ip.IsLoopback()) {
		return "", errors.New("not a loopback address")
	}
	return "passthrough:///" + net.JoinHostPort(host, port), nil
}

// watch ends the generation when the connection is lost. It does not reconnect.
func (a *attachedBackend) watch(ctx context.Context) {
	defer close(a.lost)
	state := a.conn.GetState()
	// The state can still be Connecting after the first call has succeeded.
	for _, alive := range []connectivity.State{connectivity.Connecting, connectivity.Ready} {
		for state == alive && a.conn.WaitForStateChange(ctx, state) {
			state = a.conn.GetState()
		}
	}
	a.kill()
}

func (a *attachedBackend) pid() int              { return 0 }
func (a *attachedBackend) done() <-chan struct{} { return a.lost }
func (a *attachedBackend) exit() Exit            { return Exit{Code: -1} }
func (a *attachedBackend) stderr() []string      { return nil }

// kill closes the connection.
func (a *attachedBackend) kill() {
	a.closeOnce.Do(func() {
		a.stop()
		_ = a.conn.Close()
	})
}

func (a *attachedBackend) shutdown(context.Context, time.Duration) error {
	a.kill()
	<-a.lost
	return nil
}

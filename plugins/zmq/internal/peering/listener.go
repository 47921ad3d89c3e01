// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"sync"
	"syscall"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/syserr"
	"github.com/longshore-go/longshore/internal/client/deadpeer"
)

// listener is a listening TCP or ipc socket.
type listener struct {
	net.Listener
	address    Address      // the bound address, with the actual port
	ephemeral  bool         // the system chose the port
	removeFile func() error // removes the socket file; nil for TCP
	once       sync.Once
}

// listen opens a listener on the address a. For port 0, it first tries the port saved in the resume state,
// so that peers can reconnect after a restart.
func listen(ctx context.Context, a Address, resume []byte, log *slog.Logger) (*listener, *core.Fault) {
	if a.Network == IPC {
		return listenIPC(ctx, a)
	}
	if a.Port != 0 {
		return listenTCP(ctx, a)
	}
	former := previousPort(resume)
	if former == 0 {
		return listenTCP(ctx, a)
	}
	previous := a
	previous.Port = former
	l, f := listenTCP(ctx, previous)
	if f != nil {
		if l, other := listenTCP(ctx, a); other == nil {
			log.Warn("port changed after a restart, so peers cannot reconnect; bind a fixed port",
				"address", l.address.String(), "former", previous.String(), "reason", f.Message)
			l.ephemeral = true
			return l, nil
		}
		return nil, f
	}
	l.ephemeral = true
	return l, nil
}

// listenTCP listens on a TCP address. Lingering connections of an earlier process do not
// block the port: package net sets SO_REUSEADDR, and Windows does not need it.
func listenTCP(ctx context.Context, a Address) (*listener, *core.Fault) {
	network, address := a.netArgs()
	l, err := new(net.ListenConfig).Listen(ctx, network, address)
	if err != nil {
		return nil, listenFault(a, err)
	}
	tcp, ok := l.Addr().(*net.TCPAddr)
	if !ok {
		return nil, listenFault(a, errors.Join(fmt.Errorf("unexpected listen address %s", l.Addr()), l.Close()))
	}
	ephemeral := a.Port == 0
	a.Port = uint16(tcp.Port)
	return &listener{Listener: deadpeer.Listener(l), address: a, ephemeral: ephemeral}, nil
}

const resumeFormat = "zmq 1 port %d"

// resume encodes the port if the system chose it, and returns nil otherwise.
func (l *listener) resume() []byte {
	if !l.ephemeral {
		return nil
	}
	return fmt.Appendf(nil, resumeFormat, l.address.Port)
}

// previousPort returns the port saved in the resume state, or 0.
func previousPort(resume []byte) uint16 {
	var port uint16
	if _, err := fmt.Sscanf(string(resume), resumeFormat, &port); err != nil {
		return 0
	}
	return port
}

// close stops listening. It removes the socket file before closing the socket. In the other order, another
// process's new file could get the same inode and be mistaken for ours.
func (l *listener) close(log *slog.Logger) {
	l.once.Do(func() {
		if l.removeFile != nil {
			if err := l.removeFile(); err != nil {
				log.Warn("cannot remove the socket file", "address", l.address.String(), "reason", err.Error())
			}
		}
		_ = l.Close() // closing a listener cannot lose data, so the error is ignored
	})
}

func listenFault(a Address, err error) *core.Fault {
	f := &core.Fault{Code: core.FaultUnavailable, Message: fmt.Sprintf("listen on %s: %v", a, unwrapNetError(err))}
	fix := "check the operating system's error"
	var lookup *net.DNSError
	switch {
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		f.Code, f.Transient, fix = core.FaultCanceled, true, "start again"
	case syserr.Is(err, syscall.EADDRINUSE):
		f.Code, f.Transient, fix = core.FaultConflict, true, "stop the program that listens there, or use another address"
	case syserr.Is(err, syscall.EADDRNOTAVAIL):
		f.Code, fix = core.FaultInvalid, "use an address of this machine, or * for all of them"
	case errors.Is(err, os.ErrPermission), syserr.Is(err, syscall.EACCES):
		f.Code, fix = core.FaultDenied, "use an address that this user may listen on"
	case errors.As(err, &lookup):
		f.Code, fix = core.FaultNotFound, "use a name or IP of this machine, or * for all of them"
	}
	f.Diagnostics = []core.Diagnostic{{Path: "bind", Fix: fix}}
	return f
}

// unwrapNetError strips the operation and addresses from an error of package net. They
// vary between attempts, and the caller names the address itself.
func unwrapNetError(err error) error {
	var op *net.OpError
	if errors.As(err, &op) && op.Err != nil {
		return unwrapNetError(op.Err)
	}
	var call *os.SyscallError
	if errors.As(err, &call) {
		return call.Err
	}
	return err
}

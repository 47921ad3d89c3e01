// SPDX-License-Identifier: Apache-2.0

//go:build unix

package peering

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/base/filelock"
)

// Limits for replacing a stale socket file, which a killed process leaves behind. A
// stale socket refuses a dial, and a live one accepts it at once.
const (
	probeTimeout = 2 * time.Second
	ipcTries     = 5 // the number of bind attempts, in case other processes race for the path
	lockTimeout  = 2 * time.Second
	lockRetry    = 2 * time.Millisecond
)

// fileID identifies a file independently of its name.
type fileID struct{ device, inode uint64 }

// socketFile is the file of an ipc listener.
type socketFile struct {
	path string
	id   fileID
}

// listenIPC listens on a socket file. It replaces a stale socket, and reports a
// conflict for a live one. It never removes a file that is not a socket.
func listenIPC(ctx context.Context, a Address) (*listener, *core.Fault) {
	unlock := lockDir(ctx, filepath.Dir(a.Path))
	defer unlock()
	var err error
	for range ipcTries {
		var l *listener
		if l, err = bindIPC(ctx, a); err == nil {
			return l, nil
		}
		if !errors.Is(err, syscall.EADDRINUSE) {
			return nil, ipcFault(a, err)
		}
		if f := removeStale(ctx, a); f != nil {
			return nil, f
		}
	}
	return nil, ipcFault(a, err)
}

// lockDir serializes endpoints that create or remove sockets in dir. Without it, a
// socket that is bound but not yet listening would look stale, and a removed file's
// inode could be reused between a check and an unlink.
//
// The lock is an advisory flock on the directory. If it times out or is unsupported, as
// on some network file systems, the caller proceeds without it.
func lockDir(ctx context.Context, dir string) (unlock func()) {
	f, err := os.Open(dir)
	if err != nil {
		return func() {}
	}
	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	for errors.Is(filelock.Try(f, filelock.Exclusive), filelock.ErrLocked) {
		if !backoff.Sleep(ctx, lockRetry) {
			break
		}
	}
	return func() { _ = f.Close() } // closing releases the lock
}

// bindIPC creates the socket and records the identity of its file.
func bindIPC(ctx context.Context, a Address) (*listener, error) {
	network, address := a.netArgs()
	var c net.ListenConfig
	l, err := c.Listen(ctx, network, address)
	if err != nil {
		return nil, err
	}
	if u, ok := l.(*net.UnixListener); ok {
		u.SetUnlinkOnClose(false) // package net would unlink by name, even if another process has replaced the file
	}
	fi, err := os.Lstat(a.Path)
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return &listener{Listener: l, address: a, removeFile: (&socketFile{path: a.Path, id: fileIDOf(fi)}).remove}, nil
}

// removeStale removes the socket file if no process listens on it.
func removeStale(ctx context.Context, a Address) *core.Fault {
	before, err := os.Lstat(a.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return ipcFault(a, err)
	case before.Mode().Type() != fs.ModeSocket:
		return conflictFault(a, "the path exists and is not a socket", "move it away, or use another path")
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	nc, err := new(net.Dialer).DialContext(ctx, "unix", a.Path)
	switch {
	case err == nil:
		_ = nc.Close()
		f := conflictFault(a, "another process is listening on it", "stop it, or use another path")
		f.Transient = true // the other process may exit
		return f
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case errors.Is(err, os.ErrPermission):
		return ipcFault(a, err)
	case !errors.Is(err, syscall.ECONNREFUSED):
		return conflictFault(a, fmt.Sprintf("the existing socket may be in use: %v", unwrapNetError(err)), "stop the process that holds it, or use another path")
	}
	if err := (&socketFile{path: a.Path, id: fileIDOf(before)}).unlink(); err != nil {
		return ipcFault(a, err)
	}
	return nil
}

// remove removes the file of a listener that is still open.
func (f *socketFile) remove() error {
	unlock := lockDir(context.Background(), filepath.Dir(f.path))
	defer unlock()
	return f.unlink()
}

// unlink removes the file, unless another process has replaced it.
func (f *socketFile) unlink() error {
	fi, err := os.Lstat(f.path)
	if err == nil && fileIDOf(fi) == f.id {
		err = os.Remove(f.path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func conflictFault(a Address, reason, fix string) *core.Fault {
	return &core.Fault{
		Code:        core.FaultConflict,
		Message:     fmt.Sprintf("listen on %s: %s", a, reason),
		Diagnostics: []core.Diagnostic{{Path: "bind", Fix: fix}},
	}
}

func ipcFault(a Address, err error) *core.Fault {
	if errors.Is(err, fs.ErrNotExist) {
		dir := filepath.Dir(a.Path)
		return &core.Fault{
			Code:        core.FaultNotFound,
			Message:     fmt.Sprintf("listen on %s: the directory %s does not exist", a, dir),
			Diagnostics: []core.Diagnostic{{Path: "bind", Fix: "create the directory, or use another path"}},
		}
	}
	return listenFault(a, err)
}

func fileIDOf(fi fs.FileInfo) fileID {
	st, ok := fi.Sys().(*syscall.Stat_t)
	if !ok {
		return fileID{}
	}
	return fileID{device: uint64(st.Dev), inode: st.Ino} //nolint:unconvert // the device is an int32 on macOS
}

func parseIPC(text, path string) (Address, error) {
	refuse := func(reason, fix string) (Address, error) {
		return Address{}, &AddressError{Text: text, Reason: reason, Fix: fix}
	}
	switch {
	case path == "" || strings.HasSuffix(path, "/"):
		return refuse("the file name is missing", "write ipc:///path/of/the/socket")
	case path == wildcard:
		return refuse("wildcard paths are not supported", "write ipc:///path/of/the/socket")
	case strings.HasPrefix(path, "@"):
		return refuse("abstract sockets are not supported, because any local user can open them", "use a file in a restricted directory")
	case strings.ContainsRune(path, 0):
		return refuse("the path contains a zero byte", "remove it")
	case len(path) > maxPath:
		return refuse(fmt.Sprintf("the path has %d bytes; the limit is %d", len(path), maxPath), "use a shorter path, or one relative to the working directory")
	}
	return Address{Network: IPC, Path: path}, nil
}

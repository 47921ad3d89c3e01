// SPDX-License-Identifier: Apache-2.0

package doctor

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
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/base/osfile"
	"github.com/longshore-go/longshore/internal/base/syserr"
	"github.com/longshore-go/longshore/internal/text/settingvalue"
)

// localTimeout applies to checks that use no network. It is long to allow for a busy
// machine.
const localTimeout = time.Minute

// checkEndpoint checks an endpoint whose settings are valid. The function isRead reports
// whether the service subscribes on it.
func (s Service) checkEndpoint(ctx context.Context, e endpoint, isRead func() bool) (string, error) {
	settings, err := e.anonymousSettings(s.Timeout)
	if err != nil {
		return "", err
	}
	transport, tools := e.description.GetName(), e.description.GetTools()
	switch peers, _ := settings["connect"].([]any); {
	case e.plugin.Stdio != nil:
		return "uses standard input and output", nil
	case tools.GetLocalFile():
		return s.checkStreamFile(ctx, e, settings, isRead)
	case tools.GetSockets() && len(peers) > 0:
		return "all peers are listening", checkPeers(ctx, net.Dialer{Timeout: s.Timeout}, peers)
	case tools.GetSockets():
		bind := fmt.Sprint(settings["bind"])
		return "can listen on " + bind, checkBind(ctx, bind)
	}
	err = s.probe(ctx, e, settings, s.Timeout, nil)
	switch fault, ok := errors.AsType[*core.Fault](err); {
	case ok && fault.Code == core.FaultConflict:
		return "", inUseWarning(err)
	case ok && fault.Transient && e.plugin.Optional:
		return "", warning{err}
	case tools.GetImplicitTopics(), e.destinations.connected.FindsSources:
		return "connected to " + transport, err
	case e.destinations.connected.Finder != nil:
		return "connected to " + transport + "; subscriptions were not checked, because the plugin cannot look for their sources", err
	}
	return "connected to " + transport + "; topics and queues were not checked", err
}

func inUseWarning(err error) error {
	return warning{fmt.Errorf("%w (expected if the service is running)", err)}
}

// checkBind checks that a ZeroMQ bind address is available. It uses a plain socket,
// because a libzmq peer never reconnects after a handshake with the wrong ZeroMQ socket
// type.
func checkBind(ctx context.Context, bind string) error {
	ctx, cancel := context.WithTimeout(ctx, localTimeout)
	defer cancel()
	network, address, _ := strings.Cut(bind, "://")
	if network == "ipc" {
		return checkSocketFile(ctx, address)
	}
	// Package net takes an empty host or port where ZeroMQ takes *.
	l, err := new(net.ListenConfig).Listen(ctx, network, strings.ReplaceAll(address, "*", ""))
	switch {
	case syserr.Is(err, syscall.EADDRINUSE):
		return inUseWarning(err)
	case err != nil:
		return fmt.Errorf("%w; set settings.bind to a local address that this user may listen on", err)
	}
	return l.Close()
}

// checkSocketFile checks that the service could listen on a Unix socket at path. It
// neither creates nor removes the file, because the service may be starting at the same
// time.
func checkSocketFile(ctx context.Context, path string) error {
	if info, err := os.Lstat(path); err == nil && info.Mode().Type() != fs.ModeSocket {
		return fmt.Errorf("%s exists and is not a socket; move it away, or correct settings.bind", path)
	}
	switch conn, err := new(net.Dialer).DialContext(ctx, "unix", path); {
	case err == nil:
		_ = conn.Close() // a close error does not matter, because nothing was sent
		return inUseWarning(fmt.Errorf("another process is listening on %s", path))
	case errors.Is(err, fs.ErrNotExist), syserr.Is(err, syscall.ECONNREFUSED): // the service replaces a stale file
		return checkDirectory(filepath.Dir(path))
	default:
		return fmt.Errorf("%w; check the path's permissions, or correct settings.bind", err)
	}
}

// checkPeers checks that each ZeroMQ peer accepts connections. It dials them directly,
// because the plugin would start successfully even without a peer.
func checkPeers(ctx context.Context, dialer net.Dialer, peers []any) error {
	var errs []error
	for _, peer := range peers {
		network, address, _ := strings.Cut(fmt.Sprint(peer), "://")
		if network == "ipc" {
			network = "unix"
		}
		conn, err := dialer.DialContext(ctx, network, address)
		if err != nil {
			errs = append(errs, warning{fmt.Errorf("%w; start the peer, or correct settings.connect", err)})
			continue
		}
		_ = conn.Close() // a close error does not matter, because nothing was sent
	}
	return errors.Join(errs...)
}

// checkStreamFile checks that the file transport can read and write its file. It
// neither creates the file nor takes its lock.
func (s Service) checkStreamFile(ctx context.Context, e endpoint, settings settingvalue.Object, isRead func() bool) (string, error) {
	path := fmt.Sprint(settings["path"])
	mustExist, _ := settingvalue.Bool(fmt.Sprint(settings["existing_only"]))
	info, err := os.Stat(path)
	if (errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0) && !mustExist {
		return path + " will be created", checkDirectory(filepath.Dir(path))
	}
	settings["existing_only"] = true
	err = s.probe(ctx, e, settings, localTimeout, func(file *host.Endpoint) {
		// The plugin opens the file only for a subscription. A subscription without a group changes nothing.
		all := file.Subscription("*", host.Options(map[string]any{"replay": true}))
		all.Pause()
		host.Handle(all, func(context.Context, *host.Message[[]byte]) error { return nil }, host.Lossy(), host.LocalRetries())
	})
	if err != nil {
		return "", err
	}
	if err = checkDirectory(filepath.Dir(path)); err == nil && osfile.Writable(path) != nil {
		err = fmt.Errorf("%s is read-only for this user; make it writable", path)
	}
	if err != nil && isRead() {
		err = warning{fmt.Errorf("%w, unless the service saves no messages or group positions there", err)}
	}
	return path, err
}

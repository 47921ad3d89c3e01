// SPDX-License-Identifier: Apache-2.0

package process

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"time"

	"github.com/longshore-go/longshore/internal/wire/handshake"
)

const (
	addressFix = "on Windows, use a plugin that is built with longshore's Go SDK"
	runDirFix  = "set TMP to a writable directory"
)

// listenEnv lets the system choose a plugin's port. go-plugin would count up from 10000, where a service may
// be about to listen.
func listenEnv() []string { return []string{"PLUGIN_MIN_PORT=0", "PLUGIN_MAX_PORT=0"} }

func (h handshakeLine) checkNetwork() *startProblem {
	if h.network == handshake.Network() && h.certificate != "" {
		return nil
	}
	return &startProblem{reason: "the plugin does not listen on TCP with mutual TLS", fix: addressFix}
}

// runDir holds only the empty directory that go-plugin creates for a socket on every system.
type runDir struct{ path string }

func newRunDir() (*runDir, error) {
	path, err := os.MkdirTemp("", handshake.RunDirPrefix)
	if err != nil {
		return nil, err
	}
	return &runDir{path}, nil
}

// remove deletes the directory. It is idempotent.
func (d *runDir) remove() { _ = os.RemoveAll(d.path) }

// checkSocket returns an error unless address is on the loopback interface.
func (*runDir) checkSocket(address string) error {
	at, err := netip.ParseAddrPort(address)
	if err == nil && !at.Addr().IsLoopback() {
		err = errors.New("not a loopback address")
	}
	if err != nil {
		return fmt.Errorf("%q: %w", address, err)
	}
	return nil
}

// removeStaleRunDirs does nothing, because Windows cannot lock a directory. If a host is killed during a
// startup, the plugin removes the directory.
func removeStaleRunDirs(time.Time) {}

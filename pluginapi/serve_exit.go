// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

// flushTimeout is how long accepted publishes may take after the host has exited.
const flushTimeout = time.Second

// exitWithHost waits for EOF on standard input, which means that the host has exited.
// It then shuts the endpoint down and exits the process. This is the only normal exit
// of a plugin that a host started.
func (p *pluginProcess) exitWithHost() {
	// The host never writes to this pipe. Treat a read error like EOF, or the process
	// could outlive the host forever.
	_, _ = io.Copy(io.Discard, p.stdin)

	ctx, cancel := context.WithTimeout(context.Background(), flushTimeout)
	defer cancel()
	_ = monitor.Join(ctx, func() { p.server.closeAfterHostExit(ctx) }) // a transport may ignore its context
	removeRunDir(os.Getenv(handshake.EnvRunDir))
	os.Exit(0)
}

const (
	// removeTimeout limits the attempts to remove the socket directory. Together with
	// flushTimeout it must stay below two seconds, because plugins and their files must
	// be gone that soon after a host is killed.
	removeTimeout  = 500 * time.Millisecond
	removeInterval = 5 * time.Millisecond
)

// removeRunDir removes the private socket directory, which still exists if the host
// never connected. It retries because this process may still be creating its socket
// there.
func removeRunDir(path string) {
	if !filepath.IsAbs(path) || !strings.HasPrefix(filepath.Base(path), handshake.RunDirPrefix) {
		return // never remove a directory that a host did not create
	}
	for deadline := time.Now().Add(removeTimeout); time.Now().Before(deadline); time.Sleep(removeInterval) {
		_ = os.RemoveAll(path)
		if _, err := os.Lstat(path); errors.Is(err, os.ErrNotExist) {
			return
		}
	}
}

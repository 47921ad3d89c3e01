// SPDX-License-Identifier: Apache-2.0

package process

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/longshore-go/longshore/internal/wire/handshake"
)

// coreVersion is go-plugin's own version, the first field of a handshake.
const coreVersion = 1

// handshakeLine is the line that a plugin prints to announce its address. Its format is
// "core version|protocol version|network|address|protocol|certificate".
type handshakeLine struct {
	core, version    int
	network, address string
	protocol         string
	certificate      string
}

// parseHandshake parses a handshake line. ok is false for any other line.
func parseHandshake(line []byte) (h handshakeLine, ok bool) {
	parts := strings.Split(strings.TrimSpace(string(line)), "|")
	if len(parts) < 4 {
		return h, false
	}
	var err1, err2 error
	h.core, err1 = strconv.Atoi(parts[0])
	h.version, err2 = strconv.Atoi(parts[1])
	if err1 != nil || err2 != nil {
		return h, false
	}
	h.network, h.address = parts[2], parts[3]
	if h.network == "" || strings.Trim(h.network, "abcdefghijklmnopqrstuvwxyz0123456789") != "" {
		return h, false
	}
	h.protocol = "netrpc" // go-plugin's default
	if len(parts) > 4 {
		h.protocol = parts[4]
	}
	if len(parts) > 5 {
		h.certificate = parts[5]
	}
	return h, true
}

// check returns a problem if this host cannot use the handshake.
func (h handshakeLine) check() *startProblem {
	switch {
	case h.core != coreVersion:
		return &startProblem{
			reason: fmt.Sprintf("the plugin uses version %d of go-plugin's handshake, but this host requires version %d", h.core, coreVersion),
			fix:    "install a plugin that is built with a matching go-plugin",
		}
	case h.version != handshake.Version:
		return &startProblem{
			reason: fmt.Sprintf("the plugin uses version %d of the plugin protocol, but this host requires version %d", h.version, handshake.Version),
			fix:    "install a plugin and a host of matching versions",
		}
	case h.protocol != "grpc":
		return &startProblem{
			reason: fmt.Sprintf("the plugin uses protocol %q, not grpc", h.protocol),
			fix:    "install a plugin that is built for longshore",
		}
	}
	return h.checkNetwork()
}

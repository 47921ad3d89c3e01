// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"log/slog"

	"github.com/coreos/go-systemd/v22/daemon"
)

// NotifySocketVariable names the socket on which systemd waits for a unit with Type=notify to start.
const NotifySocketVariable = "NOTIFY_SOCKET"

// notifySystemd reports that startup has succeeded. The host need not be ready, because an optional
// endpoint can be down for days. Outside systemd it has no effect.
func notifySystemd(log *slog.Logger) {
	if _, err := daemon.SdNotify(false, daemon.SdNotifyReady); err != nil {
		log.Warn("cannot notify systemd, so systemctl start may keep waiting; check "+NotifySocketVariable, "error", err)
	}
}

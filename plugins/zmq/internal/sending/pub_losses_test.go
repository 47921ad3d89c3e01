// SPDX-License-Identifier: Apache-2.0

package sending

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/plugins/zmq/internal/peering"
)

// Disconnects are logged at most once a second. Each line sums up the subscribers and the messages they missed.
func TestLossesOfDisconnectedSubscribersAreLoggedTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l losses
		var lines []string
		leave := func(n int, unlogged uint64, lost int) {
			for i := range n {
				s := &subscriber{peer: &peering.Peer{Remote: fmt.Sprint("peer ", i)}, unloggedDrops: unlogged, dropped: unlogged}
				if line := l.recordDisconnect(s, lost, peering.ErrDisconnected); line.text != "" {
					lines = append(lines, fmt.Sprintln(line.args...))
				}
			}
		}
		leave(5, 0, 0) // these subscribers missed nothing, so nothing is logged
		leave(100, 2, 1)
		time.Sleep(lossLogInterval)
		leave(1, 0, 7)
		if len(lines) != 2 || !strings.Contains(lines[0], "times 1 missed 3") || !strings.Contains(lines[1], "times 100 missed 304") {
			t.Errorf("logged %q", lines)
		}
		if l.lost != 107 {
			t.Errorf("%d lost", l.lost)
		}
	})
}

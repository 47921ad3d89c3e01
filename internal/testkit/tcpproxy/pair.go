// SPDX-License-Identifier: Apache-2.0

package tcpproxy

import (
	"bufio"
	"net"
	"time"
)

// pair is a client connection and its matching broker connection.
type pair struct {
	p      *Proxy
	ends   [2]net.Conn // the broker's connection at index ToServer, and the client's at ToClient
	closed <-chan struct{}
	cancel func() // signals that the connections are closed

	stalled bool // StallClients has stalled this connection; guarded by p.mu
}

func (c *pair) close() {
	c.cancel()
	for _, end := range c.ends {
		_ = end.Close() // may be closed already
	}
}

func (c *pair) forward(d Direction) {
	defer c.close()
	from := bufio.NewReader(c.ends[1-d])
	for {
		packet, kind, err := c.p.readPacket(from, c.ends[ToClient].LocalAddr().String())
		if err != nil {
			return
		}
		time.Sleep(time.Duration(c.p.pace[d].Load()))
		if !c.p.waitWhileStalled(c, d) {
			return
		}
		at, matched := c.p.matchCut(d, kind)
		switch {
		case matched && at == dropPacket:
			continue
		case matched && at == Before:
			return
		case matched && at == Inside:
			_, _ = c.ends[d].Write(packet[:(len(packet)+1)/2]) // the connection is cut anyway
			return
		}
		if err := c.p.write(c.ends[d], d, kind, packet); err != nil || matched {
			return
		}
	}
}

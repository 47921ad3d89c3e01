// SPDX-License-Identifier: Apache-2.0

package tcpproxy

import (
	"bufio"
	"net"
	"sync"
)

// pair is a connection of a client, and the one to the broker for it.
type pair struct {
	p    *Proxy
	ends [2]net.Conn // by the direction of what is written to them
	gone chan struct{}
	once sync.Once
}

// close closes both ends.
func (c *pair) close() {
	c.once.Do(func() { close(c.gone) })
	for _, end := range c.ends {
		_ = end.Close() // closed twice at most
	}
}

// pass forwards packets in one direction until the connection is closed or cut.
func (c *pair) pass(d Direction) {
	defer c.close()
	from := bufio.NewReader(c.ends[1-d])
	for {
		packet, kind, err := c.p.read(from, c.p.Address())
		if err != nil {
			return
		}
		if !c.p.waits(d, c.gone) {
			return
		}
		at, ends := c.p.passing(d, kind)
		switch {
		case ends && at == nowhere:
			continue
		case ends && at == Before:
			return
		case ends && at == Inside:
			_, _ = c.ends[d].Write(packet[:(len(packet)+1)/2]) // it is cut in any case
			return
		}
		if err := c.p.write(c.ends[d], d, kind, packet); err != nil || ends {
			return
		}
	}
}

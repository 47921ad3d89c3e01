// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/longshore-go/longshore/internal/client/pgclient"
)

// The defaults of connect_timeout, which applies to each host.
const (
	connectTimeout = 10 * time.Second
	// nextHostTimeout applies if there are several hosts. It lets a heartbeat get past one
	// that does not answer.
	nextHostTimeout = 3 * time.Second
)

var errStandby = errors.New("the server is a read-only standby: connect to the primary")

// primaryFinder directs connections to the primary among the hosts of a URL. It tries the last known
// primary first, so that a former primary neither delays nor receives new connections.
type primaryFinder struct{ last atomic.Pointer[serverAddress] }

// serverAddress is a host of the URL, with one of its IP addresses.
type serverAddress struct {
	host string
	port uint16
	ip   string
}

// configure changes one connection's configuration so that it tries the last known primary first.
func (f *primaryFinder) configure(c *pgconn.Config) {
	last := cmp.Or(f.last.Load(), new(serverAddress))
	hosts := append([]*pgconn.FallbackConfig{{Host: c.Host, Port: c.Port, TLSConfig: c.TLSConfig}}, c.Fallbacks...)
	hosts = moveToFront(hosts, func(h *pgconn.FallbackConfig) bool { return h.Host == last.host && h.Port == last.port })
	c.Host, c.Port, c.TLSConfig, c.Fallbacks = hosts[0].Host, hosts[0].Port, hosts[0].TLSConfig, hosts[1:]
	if slices.ContainsFunc(hosts, func(h *pgconn.FallbackConfig) bool { return h.Host != c.Host || h.Port != c.Port }) {
		c.ConnectTimeout = cmp.Or(c.ConnectTimeout, nextHostTimeout)
	}
	c.ConnectTimeout = cmp.Or(c.ConnectTimeout, connectTimeout)

	resolved, lookup := make(map[string][]string), c.LookupFunc
	c.LookupFunc = func(ctx context.Context, host string) ([]string, error) {
		ips, err := lookup(ctx, host)
		resolved[host] = ips
		return moveToFront(ips, func(ip string) bool { return ip == last.ip }), err
	}
	c.ValidateConnect = inSequence(refuseStandby, c.ValidateConnect)
	c.AfterConnect = inSequence(c.AfterConnect, func(_ context.Context, conn *pgconn.PgConn) error {
		f.remember(conn.Conn().RemoteAddr(), hosts, resolved)
		return nil
	})
}

// remember finds the URL's host that resolves to the connection's remote address, and records it as the last
// known primary. With a Unix socket or a tunnel, no host matches.
func (f *primaryFinder) remember(remote net.Addr, hosts []*pgconn.FallbackConfig, resolved map[string][]string) {
	tcp, ok := remote.(*net.TCPAddr)
	if !ok {
		return
	}
	for _, h := range hosts {
		if int(h.Port) == tcp.Port && slices.Contains(resolved[h.Host], tcp.IP.String()) {
			f.last.Store(&serverAddress{h.Host, h.Port, tcp.IP.String()})
			return
		}
	}
}

// address returns the host and port of the last known primary. If none is known, it returns the first host in c.
func (f *primaryFinder) address(c *pgconn.Config) string {
	last := cmp.Or(f.last.Load(), &serverAddress{host: c.Host, port: c.Port})
	return net.JoinHostPort(last.host, strconv.Itoa(int(last.port)))
}

// IsServer implements shared.Store. If a URL has several hosts, only the first is compared.
func (s sharedStore) IsServer(text string) bool {
	other, err := pgclient.Parse(text)
	if err != nil {
		return false
	}
	own := s.j.db.pool.Config().ConnConfig
	return other.ConnConfig.Host == own.Host && other.ConnConfig.Port == own.Port
}

// refuseStandby fails on a standby. It allows a read-only session on a primary, for tools that only read.
func refuseStandby(ctx context.Context, conn *pgconn.PgConn) error {
	err := pgconn.ValidateConnectTargetSessionAttrsPrimary(ctx, conn)
	if errors.Is(err, pgconn.ErrStandbyConnection) {
		return errStandby
	}
	return err
}

type connectHook = func(context.Context, *pgconn.PgConn) error

// inSequence returns a hook that calls the given hooks in order, until one fails. It skips nil hooks.
func inSequence(hooks ...connectHook) connectHook {
	return func(ctx context.Context, conn *pgconn.PgConn) error {
		for _, hook := range hooks {
			if hook == nil {
				continue
			}
			if err := hook(ctx, conn); err != nil {
				return err
			}
		}
		return nil
	}
}

// moveToFront returns a copy of the slice in which the matching elements come first.
func moveToFront[T any](all []T, matches func(T) bool) []T {
	var front, back []T
	for _, v := range all {
		if matches(v) {
			front = append(front, v)
		} else {
			back = append(back, v)
		}
	}
	return append(front, back...)
}

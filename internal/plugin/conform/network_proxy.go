// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/longshore-go/longshore/internal/client/proxy"
)

const (
	// proxyBufferSize is large enough that a reply with an address is read in one piece.
	proxyBufferSize = 64 << 10
	// listenTries limits the search for a free port.
	listenTries = 100
)

// brokerProxy breaks the network between a plugin and its broker. It is safe for concurrent use.
//
// Some brokers, such as Kafka and Pulsar, tell their clients where to connect next. To stop clients
// from bypassing it, the proxy replaces the broker's address with its own in the broker's replies.
// That works only for a broker on this machine, and without TLS.
type brokerProxy struct {
	tcp         *proxy.Proxy
	broker, own address
	dropping    atomic.Bool
	dropped     atomic.Int64
	held        atomic.Pointer[chan struct{}] // closed when a Hold ends
}

type address struct {
	host string
	port int
}

func (a address) String() string { return net.JoinHostPort(a.host, strconv.Itoa(a.port)) }

// encodings returns the forms in which a broker may send the address: as a string, and as a host
// followed by a 32-bit port.
func (a address) encodings() [][]byte {
	return [][]byte{[]byte(a.String()), binary.BigEndian.AppendUint32([]byte(a.host), uint32(a.port))}
}

func parseAddress(text string) (address, error) {
	host, portText, splitErr := net.SplitHostPort(text)
	port, portErr := strconv.ParseUint(portText, 10, 16)
	if splitErr != nil || portErr != nil || host == "" {
		return address{}, errors.New("not a host and port")
	}
	return address{host, int(port)}, nil
}

// startBrokerProxy starts a proxy for the broker at the given host and port. The caller must close it.
func startBrokerProxy(ctx context.Context, broker string) (*brokerProxy, error) {
	target, err := parseAddress(broker)
	if err != nil {
		return nil, err
	}
	p := &brokerProxy{broker: target, own: address{host: "127.0.0.1"}}
	listener, err := p.listen(ctx)
	if err != nil {
		return nil, err
	}
	if target.host == "localhost" {
		p.own.host = target.host // keep "localhost", which may be the only name in the broker's certificate
	}
	p.tcp = proxy.Start(listener, target.String(), p.forward)
	return p, nil
}

// listen chooses a port with as many digits as the broker's, so that a replaced address keeps its
// length. A port assigned by the system would always have five digits.
func (p *brokerProxy) listen(ctx context.Context) (l net.Listener, err error) {
	const firstUnprivileged, firstWithFiveDigits = 1024, 10_000
	for range listenTries {
		if p.broker.port < firstWithFiveDigits {
			p.own.port = firstUnprivileged + rand.IntN(firstWithFiveDigits-firstUnprivileged)
		}
		l, err = new(net.ListenConfig).Listen(ctx, "tcp", p.own.String())
		if err == nil {
			p.own.port = l.Addr().(*net.TCPAddr).Port
			return l, nil
		}
	}
	return nil, err
}

// Address returns the proxy's host and port.
func (p *brokerProxy) Address() string { return p.own.String() }

// Used reports whether a client has connected.
func (p *brokerProxy) Used() bool { return p.tcp.Accepted() > 0 }

// Drop silently discards everything that clients send, until Restore.
func (p *brokerProxy) Drop() { p.dropping.Store(true) }

// Hold delays everything that clients send, until heal is called. As in a network partition, the
// data arrives even if its client has closed the connection meanwhile, but not after a reset.
func (p *brokerProxy) Hold() (heal func()) {
	healed := make(chan struct{})
	p.held.Store(&healed)
	return func() { close(healed) }
}

// awaitHealing waits until the current Hold ends, and reports whether to forward the client's delayed data.
func (p *brokerProxy) awaitHealing(ctx context.Context, client net.Conn) bool {
	healed := p.held.Load()
	if healed == nil {
		return true
	}
	select {
	case <-*healed:
		return !wasReset(client)
	case <-ctx.Done():
		return false
	}
}

// Dropped returns the number of discarded bytes.
func (p *brokerProxy) Dropped() int { return int(p.dropped.Load()) }

// Cut closes all connections, and closes new ones until Restore.
func (p *brokerProxy) Cut() {
	p.tcp.SetRefusing(true)
	p.tcp.Cut()
}

// Restore lets clients connect again after Cut, and ends Drop and Hold.
func (p *brokerProxy) Restore() {
	p.dropping.Store(false)
	p.held.Store(nil)
	p.tcp.SetRefusing(false)
}

func (p *brokerProxy) forward(ctx context.Context, client, server net.Conn) {
	var replies sync.WaitGroup
	replies.Go(func() { copyFiltered(client, server, p.redirect) })
	copyFiltered(server, client, func(data []byte) []byte {
		if !p.awaitHealing(ctx, client) || p.dropping.Load() {
			p.dropped.Add(int64(len(data)))
			return nil
		}
		return data
	})
	replies.Wait()
}

// redirect replaces the broker's address in data with the proxy's.
func (p *brokerProxy) redirect(data []byte) []byte {
	own := p.own.encodings()
	for i, advertised := range p.broker.encodings() {
		if len(advertised) == len(own[i]) {
			data = bytes.ReplaceAll(data, advertised, own[i])
		}
	}
	return data
}

// copyFiltered copies one direction of a connection through filter. It then closes only that direction,
// because a client's last acks may still be on their way in the other.
func copyFiltered(to, from net.Conn, filter func([]byte) []byte) {
	buffer := make([]byte, proxyBufferSize)
	for {
		n, err := from.Read(buffer)
		if err == nil {
			_, err = to.Write(filter(buffer[:n]))
		}
		if err != nil {
			_ = to.(*net.TCPConn).CloseWrite()
			return
		}
	}
}

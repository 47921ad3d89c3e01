// SPDX-License-Identifier: Apache-2.0

// Package proxy lets the conformance suite break the network between a plugin and its broker.
//
// Some brokers, such as Kafka and Pulsar, tell their clients where to connect next. The proxy
// keeps those clients by replacing the broker's address with its own in the broker's replies.
// That works only for a broker on this machine, and without TLS.
package proxy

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
	"syscall"
)

const (
	loopback = "127.0.0.1"
	// bufferSize is large enough that a reply with an address is read in one piece.
	bufferSize = 64 << 10
	// listenTries limits the search for a free port.
	listenTries = 100
)

// Proxy is a TCP proxy on the loopback interface. It is safe for concurrent use.
type Proxy struct {
	broker, own address
	listener    net.Listener
	goroutines  sync.WaitGroup
	current     atomic.Pointer[period]
	used        atomic.Bool
	dropped     atomic.Int64
}

// period holds the state of the connections that were accepted since the last Restore.
type period struct {
	ctx      context.Context //nolint:containedctx // ends at Cut
	cut      context.CancelFunc
	dropping atomic.Bool
	held     atomic.Pointer[chan struct{}] // closed when a Hold ends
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

// CheckAddress returns an error unless broker is a host and port.
func CheckAddress(broker string) error {
	_, err := parseAddress(broker)
	return err
}

// Start starts a proxy for the broker at the given host and port. The caller must close it.
func Start(ctx context.Context, broker string) (*Proxy, error) {
	target, err := parseAddress(broker)
	if err != nil {
		return nil, err
	}
	p := &Proxy{broker: target, own: address{host: loopback}}
	if err := p.listen(ctx); err != nil {
		return nil, err
	}
	if target.host == "localhost" {
		p.own.host = target.host // the broker's certificate may have only this name
	}
	p.Restore()
	p.goroutines.Go(p.accept)
	return p, nil
}

// listen chooses a port with as many digits as the broker's, so that a replaced address keeps its
// length. The system's own choice has five digits.
func (p *Proxy) listen(ctx context.Context) (err error) {
	const firstUnprivileged, firstWithFiveDigits = 1024, 10_000
	for range listenTries {
		if p.broker.port < firstWithFiveDigits {
			p.own.port = firstUnprivileged + rand.IntN(firstWithFiveDigits-firstUnprivileged)
		}
		p.listener, err = new(net.ListenConfig).Listen(ctx, "tcp", p.own.String())
		if err == nil {
			p.own.port = p.listener.Addr().(*net.TCPAddr).Port
			return nil
		}
	}
	return err
}

// Address returns the proxy's host and port.
func (p *Proxy) Address() string { return p.own.String() }

// Used reports whether a client has connected.
func (p *Proxy) Used() bool { return p.used.Load() }

// Drop silently discards everything that clients send, until Cut.
func (p *Proxy) Drop() { p.current.Load().dropping.Store(true) }

// Hold delays everything that clients send, until heal is called. As in a network partition, the
// data arrives even if its client has closed the connection meanwhile, but not after a reset.
func (p *Proxy) Hold() (heal func()) {
	during, healed := p.current.Load(), make(chan struct{})
	during.held.Store(&healed)
	return func() { close(healed) }
}

// awaitHealing waits for the end of a Hold, and reports whether the client's data still arrives.
func (d *period) awaitHealing(client net.Conn) bool {
	healed := d.held.Load()
	if healed == nil {
		return true
	}
	select {
	case <-*healed:
		return !wasReset(client)
	case <-d.ctx.Done():
		return false
	}
}

// wasReset relies on a socket losing its peer at a reset, but not at an orderly close.
func wasReset(conn net.Conn) bool {
	raw, err := conn.(*net.TCPConn).SyscallConn()
	if err != nil {
		return true
	}
	var peerErr error
	err = raw.Control(func(fd uintptr) { _, peerErr = syscall.Getpeername(int(fd)) })
	return err != nil || peerErr != nil
}

// Dropped returns the number of discarded bytes.
func (p *Proxy) Dropped() int { return int(p.dropped.Load()) }

// Cut closes all connections, and closes new ones until Restore.
func (p *Proxy) Cut() {
	p.Drop() // the connections close in the background
	p.current.Load().cut()
}

// Restore lets clients connect again after Cut.
func (p *Proxy) Restore() {
	next := new(period)
	next.ctx, next.cut = context.WithCancel(context.Background())
	p.current.Store(next)
}

// Close stops the proxy and waits for its goroutines.
func (p *Proxy) Close() {
	_ = p.listener.Close()
	p.Cut()
	p.goroutines.Wait()
}

func (p *Proxy) accept() {
	for {
		client, err := p.listener.Accept()
		if err != nil {
			return
		}
		p.used.Store(true)
		p.goroutines.Go(func() { p.serve(client, p.current.Load()) })
	}
}

func (p *Proxy) serve(client net.Conn, during *period) {
	server, err := new(net.Dialer).DialContext(during.ctx, "tcp", p.broker.String())
	if err != nil {
		_ = client.Close()
		return
	}
	closeBoth := func() {
		_ = client.Close()
		_ = server.Close()
	}
	defer closeBoth()
	defer context.AfterFunc(during.ctx, closeBoth)()
	var replies sync.WaitGroup
	replies.Go(func() { forward(client, server, p.redirect) })
	forward(server, client, func(data []byte) []byte {
		if !during.awaitHealing(client) || during.dropping.Load() {
			p.dropped.Add(int64(len(data)))
			return nil
		}
		return data
	})
	replies.Wait()
}

// redirect replaces the broker's address in data with the proxy's.
func (p *Proxy) redirect(data []byte) []byte {
	own := p.own.encodings()
	for i, advertised := range p.broker.encodings() {
		if len(advertised) == len(own[i]) {
			data = bytes.ReplaceAll(data, advertised, own[i])
		}
	}
	return data
}

// forward copies one direction of a connection through filter. It then closes only that direction,
// because a client's last acks may still be on their way in the other.
func forward(to, from net.Conn, filter func([]byte) []byte) {
	buffer := make([]byte, bufferSize)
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

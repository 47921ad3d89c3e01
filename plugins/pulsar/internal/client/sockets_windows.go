// SPDX-License-Identifier: Apache-2.0

package client

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"reflect"
	"sync"

	lib "github.com/apache/pulsar-client-go/pulsar"
)

// sockets makes the library's connections discard their unsent data when they close. Otherwise the
// kernel keeps sending it, and old publishes arrive when a network partition heals.
//
// The library accepts no dialer, and Windows cannot safely list a process's sockets. The connections
// are therefore read from the library's private fields, so see testedVersions before an upgrade.
type sockets struct {
	client lib.Client
}

var errUnknownLibrary = errors.New("cannot find the connections in this version of pulsar-client-go; " + fixVersion)

// attach must be called before the library dials.
func (s *sockets) attach(client lib.Client) { s.client = client }

// add sets up a new connection to discard unsent data on close, and ends it if unwanted reports true.
// The library holds the connection's lock during the call, so the work follows just after it.
func (s *sockets) add(local *net.TCPAddr, _ *url.URL, unwanted func() bool) {
	go func() {
		conns, _ := s.list() // reset reports the error
		for _, conn := range conns {
			if conn.LocalAddr() != net.Addr(local) { // a connection always returns the same pointer
				continue
			}
			_ = conn.SetLinger(0) // fails only if the connection has already ended
			if unwanted() {
				_ = conn.Close()
			}
		}
	}()
}

// reset closes all connections, which the library notices at its next read.
func (s *sockets) reset() error {
	conns, err := s.list()
	if err != nil {
		return fmt.Errorf("reset the connections to Pulsar: %w", err)
	}
	for _, conn := range conns {
		_ = conn.SetLinger(0) // both calls fail only if the connection has already ended
		_ = conn.Close()
	}
	return nil
}

// list returns the TCP connections in the library's pool.
func (s *sockets) list() ([]*net.TCPConn, error) {
	pool, ok := privateField(s.client, "cnxPool").(sync.Locker)
	if !ok {
		return nil, errUnknownLibrary
	}
	pool.Lock()
	defer pool.Unlock()
	entries := reflect.ValueOf(privateField(pool, "connections"))
	if entries.Kind() != reflect.Map {
		return nil, errUnknownLibrary
	}
	var conns []*net.TCPConn
	for _, entry := range entries.Seq2() {
		mu, hasLock := privatePointer(entry.Interface(), "mu").(*sync.RWMutex)
		field, hasConn := privatePointer(entry.Interface(), "cnx").(*net.Conn)
		if !hasLock || !hasConn {
			return nil, errUnknownLibrary
		}
		mu.RLock()
		conn := *field
		mu.RUnlock()
		if secure, ok := conn.(*tls.Conn); ok {
			conn = secure.NetConn()
		}
		if tcp, ok := conn.(*net.TCPConn); ok { // conn is nil while the library dials
			conns = append(conns, tcp)
		}
	}
	return conns, nil
}

// privatePointer returns a pointer to a field of the struct that owner points to, or nil if there is none.
func privatePointer(owner any, name string) any {
	v := reflect.Indirect(reflect.ValueOf(owner))
	if v.Kind() != reflect.Struct || !v.FieldByName(name).CanAddr() {
		return nil
	}
	field := v.FieldByName(name)
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Interface()
}

// privateField is like privatePointer, but returns the field's value.
func privateField(owner any, name string) any {
	pointer := privatePointer(owner, name)
	if pointer == nil {
		return nil
	}
	return reflect.ValueOf(pointer).Elem().Interface()
}

// SPDX-License-Identifier: Apache-2.0

//go:build integration

package bench

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/url"
	"testing"
	"time"
)

// BenchmarkProxy measures the actual round-trip times through the delaying proxy.
func BenchmarkProxy(b *testing.B) {
	for _, roundTrip := range []time.Duration{time.Millisecond, 10 * time.Millisecond} {
		compare(b, roundTrip.String(), 50, variant{"default", func(s *sample) { echoThroughProxy(s, roundTrip) }})
	}
}

func echoThroughProxy(s *sample, roundTrip time.Duration) {
	listener := listen(s.B)
	client, err := new(net.Dialer).DialContext(s.ctx, "tcp", delayingProxy(s.B, listener.Addr().String(), roundTrip/2))
	s.check(err)
	defer client.Close()
	server, err := listener.Accept()
	s.check(err)
	defer server.Close()
	send := func(from, to net.Conn) {
		_, err := from.Write(payload)
		s.check(err)
		_, err = io.CopyN(io.Discard, to, payloadSize)
		s.check(err)
	}
	times := make([]time.Duration, s.n)
	for i := range times {
		start := time.Now()
		send(client, server)
		send(server, client)
		times[i] = time.Since(start)
	}
	s.reportDelays(times)
}

// distantURL returns a URL that reaches the same server with a round trip time added.
func distantURL(b *testing.B, server string, roundTrip time.Duration) string {
	u, err := url.Parse(server)
	if err != nil {
		b.Fatal(err)
	}
	u.Host = delayingProxy(b, u.Host, roundTrip/2)
	return u.String()
}

// delayingProxy returns the address of a proxy that adds a delay in each direction.
func delayingProxy(b *testing.B, target string, delay time.Duration) string {
	listener := listen(b)
	go serveLate(b.Context(), listener, target, delay)
	return listener.Addr().String()
}

func listen(b *testing.B) net.Listener {
	listener, err := new(net.ListenConfig).Listen(b.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { listener.Close() })
	return listener
}

func serveLate(ctx context.Context, listener net.Listener, target string, delay time.Duration) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		server, err := new(net.Dialer).DialContext(ctx, "tcp", target)
		if err != nil {
			client.Close()
			continue
		}
		go copyLate(server, client, delay)
		go copyLate(client, server, delay)
	}
}

// copyLate forwards bytes after a delay. It keeps reading meanwhile, so the delay does not limit throughput.
func copyLate(to, from net.Conn, delay time.Duration) {
	type chunk struct {
		data []byte
		due  time.Time
	}
	chunks := make(chan chunk, 4096)
	go func() {
		defer close(chunks)
		for buffer := make([]byte, 64<<10); ; {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			chunks <- chunk{bytes.Clone(buffer[:n]), time.Now().Add(delay)}
		}
	}()
	defer to.Close()
	sleep, release := preciseSleeper()
	defer release()
	for c := range chunks {
		sleep(time.Until(c.due))
		if _, err := to.Write(c.data); err != nil {
			from.Close()
		}
	}
}

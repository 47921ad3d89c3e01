// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/client/proxy"
)

// BenchmarkProxy measures the actual round-trip times through the delaying proxy.
func BenchmarkProxy(b *testing.B) {
	for _, roundTrip := range []time.Duration{time.Millisecond, 10 * time.Millisecond} {
		compare(b, roundTrip.String(), 50, variant{"default", func(s *sample) { echoThroughProxy(s, roundTrip) }})
	}
}

func echoThroughProxy(s *sample, roundTrip time.Duration) {
	listener := listen(s.B)
	client, err := new(net.Dialer).DialContext(s.ctx, "tcp", delayingProxy(s.B, listen(s.B), listener.Addr().String(), roundTrip/2))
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
	u.Host = delayingProxy(b, listen(b), u.Host, roundTrip/2)
	return u.String()
}

// delayingProxy serves the clients of l with a delay in each direction, and returns its address.
func delayingProxy(b *testing.B, l net.Listener, target string, delay time.Duration) string {
	p := proxy.Start(l, target, func(_ context.Context, client, server net.Conn) {
		var replies sync.WaitGroup
		replies.Go(func() { copyLate(client, server, delay) })
		copyLate(server, client, delay)
		replies.Wait()
	})
	b.Cleanup(p.Close)
	return p.Address()
}

func listen(b *testing.B) net.Listener {
	listener, err := new(net.ListenConfig).Listen(b.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { listener.Close() })
	return listener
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

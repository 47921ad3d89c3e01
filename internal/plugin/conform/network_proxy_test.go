// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"errors"
	"io"
	"net"
	"testing"
)

func TestAdvertisedAddressPointsToTheProxy(t *testing.T) {
	p := &brokerProxy{broker: address{"127.0.0.1", 9092}, own: address{"127.0.0.1", 4096}}
	for reply, want := range map[string]string{
		"pulsar://127.0.0.1:9092":       "pulsar://127.0.0.1:4096",
		"\x0a127.0.0.1\x00\x00\x23\x84": "\x0a127.0.0.1\x00\x00\x10\x00",
		"127.0.0.1:9093":                "127.0.0.1:9093",
	} {
		if got := string(p.redirect([]byte(reply))); got != want {
			t.Errorf("got %q for %q, want %q", got, reply, want)
		}
	}
}

// The proxy rewrites the broker's address in replies. A different length would invalidate their length prefixes.
func TestProxyAddressIsAsLongAsTheBrokers(t *testing.T) {
	for _, broker := range []string{"127.0.0.1:6650", "localhost:26650"} {
		p, err := startBrokerProxy(t.Context(), broker)
		if err != nil {
			t.Fatal(err)
		}
		p.tcp.Close()
		if got := p.Address(); len(got) != len(broker) {
			t.Errorf("got %s for the broker %s, want the same length", got, broker)
		}
	}
}

func TestResetDiffersFromAnOrderlyClose(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	for _, reset := range []bool{false, true} {
		client, err := net.Dial("tcp", listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		accepted, err := listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if reset {
			err = client.(*net.TCPConn).SetLinger(0)
		}
		if err := errors.Join(err, client.Close()); err != nil {
			t.Fatal(err)
		}
		_, _ = io.Copy(io.Discard, accepted) // waits for the close to arrive
		if got := wasReset(accepted); got != reset {
			t.Errorf("got reset %v, want %v", got, reset)
		}
		accepted.Close()
	}
}

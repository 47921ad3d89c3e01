// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"errors"
	"strings"
	"testing"
)

type addressCase struct {
	text   string
	bind   bool
	want   string // the result of String, or "" if the address is invalid
	reason string // text that the error must contain
}

func TestAddresses(t *testing.T) {
	t.Parallel()
	checkAddresses(t, []addressCase{
		{text: "tcp://127.0.0.1:5555", want: "tcp://127.0.0.1:5555"},
		{text: "tcp://broker.example:5555", want: "tcp://broker.example:5555"},
		{text: "tcp://[::1]:5555", want: "tcp://[::1]:5555"},
		{text: "tcp://[fe80::1%eth0]:5555", bind: true, want: "tcp://[fe80::1%eth0]:5555"},
		{text: "tcp://*:5555", bind: true, want: "tcp://*:5555"},
		{text: "tcp://*:*", bind: true, want: "tcp://*:0"},
		{text: "tcp://127.0.0.1:0", bind: true, want: "tcp://127.0.0.1:0"},

		{text: "tcp://*:5555", reason: "cannot connect to *"},
		{text: "tcp://127.0.0.1:0", reason: "fixed port"},
		{text: "tcp://127.0.0.1:*", reason: "fixed port"},
		{text: "tcp://127.0.0.1", reason: "host:port"},
		{text: "tcp://::1:5555", reason: "host:port"},
		{text: "tcp://:5555", bind: true, reason: "host is missing"},
		{text: "tcp://127.0.0.1:65536", reason: "invalid port"},
		{text: "tcp://127.0.0.1:zmq", reason: "invalid port"},
		{text: "tcp://127.0.0.1:5555/x", reason: "invalid port"},
		{text: "tcp://user@host:5555", reason: "invalid host"},
		{text: "tcp://eth0;host:5555", reason: "source address"},
		{text: "inproc://x", bind: true, reason: "only tcp and ipc"},
		{text: "udp://127.0.0.1:5555", reason: "only tcp and ipc"},
		{text: "TCP://127.0.0.1:5555", reason: "only tcp and ipc"},
		{text: "127.0.0.1:5555", reason: "tcp and ipc"},
		{text: "", reason: "tcp and ipc"},
	})
}

func checkAddresses(t *testing.T, cases []addressCase) {
	t.Helper()
	for _, c := range cases {
		a, err := ParseAddress(c.text, c.bind)
		if c.want != "" {
			if err != nil || a.String() != c.want {
				t.Errorf("ParseAddress(%q, %t): %v, %v, want %s", c.text, c.bind, a, err, c.want)
			}
			continue
		}
		var refused *AddressError
		if !errors.As(err, &refused) {
			t.Errorf("ParseAddress(%q, %t): %v, %v, want it refused", c.text, c.bind, a, err)
			continue
		}
		if refused.Text != c.text || refused.Fix == "" || !strings.Contains(refused.Reason, c.reason) {
			t.Errorf("ParseAddress(%q, %t): refused by %q, want %q in it, and a fix", c.text, c.bind, err, c.reason)
		}
	}
}

// FuzzParseAddress checks that a parsed address survives a round trip through String.
func FuzzParseAddress(f *testing.F) {
	for _, s := range []string{"tcp://*:*", "tcp://[::1]:5555", "tcp://h:1", "ipc:///a", "ipc://@x", "udp://x", "tcp://[a:b]:1"} {
		f.Add(s, true)
		f.Add(s, false)
	}
	f.Fuzz(func(t *testing.T, text string, bind bool) {
		a, err := ParseAddress(text, bind)
		if err != nil {
			return
		}
		again, err := ParseAddress(a.String(), bind)
		if err != nil || again != a {
			t.Errorf("%q is %+v, written as %q, which is %+v, %v", text, a, a.String(), again, err)
		}
	})
}

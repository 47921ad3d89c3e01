// SPDX-License-Identifier: Apache-2.0

package freeport

import (
	"fmt"
	"net"
	"sync"
	"testing"
)

func TestHeldPortsAreUniqueAndServersCanRestartOnThem(t *testing.T) {
	for name, value := range map[string]string{"default": "", "unbound": "1"} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(unboundEnv, value)
			checkHeldPorts(t)
		})
	}
}

func checkHeldPorts(t *testing.T) {
	const n = 200
	var mu sync.Mutex
	held := map[int]bool{}
	var all sync.WaitGroup
	for range n {
		all.Go(func() {
			port := Hold(t)
			mu.Lock()
			defer mu.Unlock()
			if held[port] {
				t.Errorf("port %d is held twice", port)
			}
			held[port] = true
		})
	}
	all.Wait()
	for range 5 * n {
		l, err := net.Listen("tcp4", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		if port := l.Addr().(*net.TCPAddr).Port; held[port] {
			t.Fatalf("port %d is held, but the kernel assigned it to a listener", port)
		}
	}
	for port := range held {
		address := fmt.Sprintf("127.0.0.1:%d", port)
		for range 2 {
			if c, err := net.Dial("tcp4", address); err == nil {
				_ = c.Close()
				t.Errorf("the held port %d accepts connections without a server", port)
			}
			l, err := net.Listen("tcp4", address)
			if err != nil {
				t.Fatal(err)
			}
			c, err := net.Dial("tcp4", address)
			if err != nil {
				t.Error(err)
			} else {
				_ = c.Close()
			}
			_ = l.Close()
		}
	}
}

// Without SO_REUSEADDR, Linux refuses a second bind as macOS does.
func TestUnboundPortCanBeBoundWithoutReuseAddr(t *testing.T) {
	t.Setenv(unboundEnv, "1")
	if err := checkFree(Hold(t)); err != nil {
		t.Error(err)
	}
}

func TestRelease(t *testing.T) {
	port, release, err := Reserve()
	if err != nil || port == 0 {
		t.Fatal(port, err)
	}
	if err := release(); err != nil {
		t.Error(err)
	}
}

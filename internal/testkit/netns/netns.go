// SPDX-License-Identifier: Apache-2.0

// Package netns lets a test drop packets, inside network namespaces that have no route out. A proxy
// cannot imitate that, because its kernel acknowledges the packets. It needs Linux and root.
//
// The namespaces have no names, so the kernel removes them when their processes have exited.
package netns

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/longshore-go/longshore/internal/base/childproc"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
)

const (
	// isolatedEnv is set for the test binary that Isolate starts.
	isolatedEnv   = "LONGSHORE_TEST_ISOLATED"
	serverAddress = "127.0.0.1"
)

// Host is a network namespace. All hosts reach the test's servers at 127.0.0.1.
type Host struct {
	pid     int // a process in the namespace
	address string
	servers *Host
	lastID  atomic.Int64 // the last number used to name a link or rule table; used only on the servers' Host
}

// Isolate reruns a top-level test in a new process and network namespace. Call it first. In the original
// process it returns nil after the rerun, and the test must return. In the new process it returns the
// Host on which the test and its servers run. That process cannot download anything.
func Isolate(t *testing.T) *Host {
	t.Helper()
	if os.Getenv(isolatedEnv) == "" {
		checkTools(t)
		rerun(t)
		return nil
	}
	// Only a new namespace has no addresses. This check keeps the test from changing the machine's network.
	if addresses, err := net.InterfaceAddrs(); err != nil || len(addresses) > 0 {
		t.Fatalf("the network namespace is not new (addresses %v, error %v): unset %s", addresses, err, isolatedEnv)
	}
	h := &Host{pid: os.Getpid(), address: serverAddress}
	h.servers = h
	// The other hosts get the rest of 127.0.0.0/8, so that servers treat them as local clients.
	h.run(t, "ip link set lo up")
	h.run(t, "ip address add %s/32 dev lo", serverAddress)
	h.run(t, "ip address delete %s/8 dev lo", serverAddress)
	return h
}

func checkTools(t *testing.T) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Fatal("only root can create network namespaces: run this test as root, on Linux")
	}
	for _, program := range []string{"ip", "ss", "nft", "unshare", "nsenter"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Fatalf("%s is not on PATH: install iproute2, nftables and util-linux", program)
		}
	}
	if out, err := exec.Command("unshare", "--net", "nft", "list", "ruleset").CombinedOutput(); err != nil {
		t.Fatalf("use nftables in a new network namespace: %v: %s; a container needs CAP_SYS_ADMIN and CAP_NET_ADMIN", err, out)
	}
}

func rerun(t *testing.T) {
	t.Helper()
	only := []string{"-test.run=^" + t.Name() + "$", "-test.count=1", "-test.testlogfile="}
	cmd := exec.Command("unshare", slices.Concat([]string{"--net"}, os.Args, only)...)
	cmd.Env = append(cmd.Environ(), isolatedEnv+"=1")
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = childproc.Attributes()
	defer childproc.Pin()()
	if err := cmd.Run(); err != nil {
		t.Fatalf("run the test in a network namespace: %v", err)
	}
}

// Attach returns a new host that lasts until the test ends. It reaches only the servers.
func (h *Host) Attach(tb testing.TB) *Host {
	tb.Helper()
	holder := daemon.Start(tb, func(s *daemon.Server) error {
		s.Command = func() *exec.Cmd {
			return exec.Command("unshare", "--net", "sh", "-c", "echo namespace created && exec sleep infinity")
		}
		s.Ready = s.HasLogged("namespace created")
		return nil
	})
	id := h.servers.lastID.Add(1)
	client := &Host{pid: holder.Process.PID(), address: fmt.Sprintf("127.1.%d.%d", id/256, id%256), servers: h.servers}
	link := fmt.Sprint("veth", id)
	h.servers.run(tb, "ip link add %[1]s type veth peer name %[1]s netns %d", link, client.pid)
	h.servers.connect(tb, link, client)
	client.connect(tb, link, h.servers)
	return client
}

// connect configures this host's end of a link.
func (h *Host) connect(tb testing.TB, link string, peer *Host) {
	tb.Helper()
	h.run(tb, "echo 1 > /proc/sys/net/ipv4/conf/%s/route_localnet", link)
	h.run(tb, "ip address add %s dev %s scope link", h.address, link)
	h.run(tb, "ip link set %s up", link)
	h.run(tb, "ip route add %s dev %s", peer.address, link)
}

// Command is like [exec.Command], but the program runs on the host.
func (h *Host) Command(name string, args ...string) *exec.Cmd {
	return exec.Command("nsenter", append([]string{"--net", "--target", strconv.Itoa(h.pid), name}, args...)...)
}

// run runs a shell command on the host, and returns its output.
func (h *Host) run(tb testing.TB, format string, args ...any) string {
	tb.Helper()
	script := fmt.Sprintf(format, args...)
	var stderr strings.Builder
	cmd := h.Command("sh", "-c", script)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		tb.Fatalf("%s: %v\n%s", script, err, &stderr)
	}
	return string(out)
}

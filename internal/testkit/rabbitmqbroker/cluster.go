// SPDX-License-Identifier: Apache-2.0

package rabbitmqbroker

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/tcpproxy"
)

// node identifies a broker within a cluster.
type node struct {
	name     string
	epmdPort int
}

// StartCluster starts n brokers that form a cluster, and run until the test ends. The Route gives the
// addresses at which they reach each other. Each takes about nine seconds of CPU time to start.
func StartCluster(tb testing.TB, n int, via daemon.Route) []*daemon.Server {
	tb.Helper()
	var epmdPort int
	daemon.Start(tb, func(s *daemon.Server) (err error) {
		epmdPort, err = setupEPMD(s)
		return err
	})
	epmdPort = redirectEPMD(tb, epmdPort, n, via)
	conf := []string{"distribution.listener.interface = 127.0.0.1", "cluster_formation.peer_discovery_backend = classic_config"}
	for i := range n {
		conf = append(conf, fmt.Sprintf("cluster_formation.classic_config.nodes.%d = %s", i+1, nodeName(i)))
	}
	var setups []daemon.Setup
	for i := range n {
		setups = append(setups, Config{Conf: conf, node: &node{nodeName(i), epmdPort}}.Setup)
	}
	return daemon.StartCluster(tb, setups)
}

// redirectEPMD starts a proxy for epmd and returns its port. An Erlang node can advertise only the port
// that it listens on, so the proxy changes the port in epmd's responses.
func redirectEPMD(tb testing.TB, epmdPort, n int, via daemon.Route) int {
	const found = "w\x00" // PORT2_RESP without an error. The node's port follows, and later its name.
	proxy := tcpproxy.Start(tb, fmt.Sprint("127.0.0.1:", epmdPort), func(from *bufio.Reader, _ string) ([]byte, int, error) {
		packet, kind, err := tcpproxy.Chunks(from, "")
		for i := range n {
			name, _, _ := strings.Cut(nodeName(i), "@")
			if bytes.HasPrefix(packet, []byte(found)) && bytes.Contains(packet, []byte(name)) {
				port := packet[len(found):]
				address := via(i, fmt.Sprint("127.0.0.1:", binary.BigEndian.Uint16(port)))
				binary.BigEndian.PutUint16(port, netip.MustParseAddrPort(address).Port())
			}
		}
		return packet, kind, err
	})
	return int(netip.MustParseAddrPort(proxy.Address()).Port())
}

func nodeName(i int) string { return fmt.Sprintf("rabbit%d@localhost", i) }

// setupEPMD prepares the daemon through which the nodes find each other.
func setupEPMD(s *daemon.Server) (port int, err error) {
	erl, _, err := installation()
	if err != nil {
		return 0, err
	}
	port, err = s.Port()
	s.Command = func() *exec.Cmd {
		return exec.Command(filepath.Join(filepath.Dir(erl), "epmd"), "-address", "127.0.0.1", "-port", strconv.Itoa(port))
	}
	s.Ready = func(ctx context.Context) error {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", fmt.Sprint("127.0.0.1:", port))
		if err != nil {
			return err
		}
		return conn.Close()
	}
	return port, err
}

// listenForPeers changes the command of a single broker, so that it listens for other nodes on loopback.
func listenForPeers(cmd *exec.Cmd, peerPort int) {
	port := strconv.Itoa(peerPort)
	cmd.Args = append(cmd.Args, "-setcookie", "test", "-kernel", "inet_dist_listen_min", port, "inet_dist_listen_max", port)
	// The last value of a variable wins.
	cmd.Env = append(cmd.Env, "ERL_FLAGS=+S 1:1 -start_epmd false -kernel inet_dist_use_interface {127,0,0,1}",
		"ERL_EPMD_ADDRESS=127.0.0.1", "RABBITMQ_DIST_PORT="+port)
}

// SPDX-License-Identifier: Apache-2.0

package rabbitmqbroker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
)

// node is the place of a broker in a cluster.
type node struct {
	name     string
	epmdPort int
}

// StartCluster starts n brokers that form a cluster, and run until the test ends. Each takes about
// nine seconds of CPU time to start.
func StartCluster(tb testing.TB, n int) []*daemon.Server {
	tb.Helper()
	var epmdPort int
	daemon.Start(tb, func(s *daemon.Server) (err error) {
		epmdPort, err = setupEPMD(s)
		return err
	})
	conf := []string{"distribution.listener.interface = 127.0.0.1", "cluster_formation.peer_discovery_backend = classic_config"}
	for i := range n {
		conf = append(conf, fmt.Sprintf("cluster_formation.classic_config.nodes.%d = %s", i+1, nodeName(i)))
	}
	servers, errs := make([]*daemon.Server, n), make([]error, n)
	var starting sync.WaitGroup
	for i := range n {
		starting.Go(func() { // the nodes wait for each other
			servers[i], errs[i] = daemon.New(Config{Conf: conf, node: &node{nodeName(i), epmdPort}}.Setup)
			if errs[i] == nil {
				tb.Cleanup(func() { _ = servers[i].Close() })
			}
		})
	}
	starting.Wait()
	if err := errors.Join(errs...); err != nil {
		tb.Fatal(err)
	}
	return servers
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

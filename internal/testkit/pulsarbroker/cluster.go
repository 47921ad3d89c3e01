// SPDX-License-Identifier: Apache-2.0

package pulsarbroker

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
)

// StartCluster starts ZooKeeper, a bookie (a BookKeeper storage server) and two
// brokers, each in a separate process. lines are extra settings, as in [Config].
func StartCluster(tb testing.TB, lines ...string) (first, second *Broker) {
	tb.Helper()
	metadata := daemon.Start(tb, setupZooKeeper).URL
	c := Config{Lines: append([]string{"metadataStoreUrl=" + metadata, "configurationMetadataStoreUrl=" + metadata}, lines...)}
	daemon.Start(tb, func(d *daemon.Server) error {
		bookie := &server{config: c}
		if err := bookie.prepare(d); err != nil {
			return err
		}
		d.Ready = listensOn(bookie.bookiePort)
		return setCommand(d, c, append(bookie.standaloneArgs(), "--no-broker", "--metadata-url", metadata)...)
	})
	start := func() *Broker {
		s := &server{config: c, brokerOnly: true}
		daemon.Start(tb, s.setup)
		return &Broker{tb, s}
	}
	return start(), start()
}

// setupZooKeeper is a [daemon.Setup]. The URL has the form of Pulsar's metadataStoreUrl.
func setupZooKeeper(d *daemon.Server) error {
	port, err := d.Port()
	if err != nil {
		return err
	}
	const config = "dataDir=%s\nclientPortAddress=127.0.0.1\nclientPort=%d\nadmin.enableServer=false\nforceSync=no\n"
	file := filepath.Join(d.Dir, "zoo.cfg")
	if err := os.WriteFile(file, fmt.Appendf(nil, config, filepath.Join(d.Dir, "data"), port), 0o600); err != nil {
		return err
	}
	d.URL = fmt.Sprintf("zk:127.0.0.1:%d", port)
	d.Ready = listensOn(port)
	return setCommand(d, Config{}, "org.apache.zookeeper.server.ZooKeeperServerMain", file)
}

// listensOn returns a readiness check that connects to a port on loopback.
func listensOn(port int) func(context.Context) error {
	return func(ctx context.Context) error {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", fmt.Sprintf("127.0.0.1:%d", port))
		if err != nil {
			return err
		}
		return conn.Close()
	}
}

// createDefaults creates the cluster, tenant and default namespace, which only a
// standalone broker creates by itself. It ignores errors, because the caller retries
// until the namespace exists.
func (s *server) createDefaults(ctx context.Context) {
	_ = s.admin(ctx, http.MethodPut, "clusters/standalone", map[string]any{"serviceUrl": fmt.Sprintf("http://127.0.0.1:%d", s.webPort), "brokerServiceUrl": fmt.Sprintf("pulsar://127.0.0.1:%d", s.servicePort)}, nil)
	_ = s.admin(ctx, http.MethodPut, "tenants/public", map[string]any{"allowedClusters": []string{"standalone"}}, nil)
	_ = s.admin(ctx, http.MethodPut, "namespaces/public/default", nil, nil)
}

// ID returns the broker's name in [Stats].Owner.
func (b *Broker) ID() string { return fmt.Sprintf("127.0.0.1:%d", b.s.webPort) }

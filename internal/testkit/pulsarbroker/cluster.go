// SPDX-License-Identifier: Apache-2.0

package pulsarbroker

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// StartCluster starts ZooKeeper, a bookie (a BookKeeper storage server) and two
// brokers.
func StartCluster(tb testing.TB) (first, second *Broker) {
	tb.Helper()
	check := func(err error) {
		if err != nil {
			tb.Fatal(err)
		}
	}
	zk := testServer(tb, Config{})
	check(zk.reservePorts())
	port := zk.servicePort
	config := fmt.Appendf(nil, "dataDir=%s\nclientPortAddress=127.0.0.1\nclientPort=%d\nadmin.enableServer=false\nforceSync=no\n", zk.path("data"), port)
	check(os.WriteFile(zk.path("zoo.cfg"), config, 0o600))
	cmd, err := javaCommand(Config{}, zk.dir)
	check(err)
	cmd.Args = append(cmd.Args, "org.apache.zookeeper.server.ZooKeeperServerMain", zk.path("zoo.cfg"))
	check(zk.launch(cmd))

	metadata := fmt.Sprintf("zk:127.0.0.1:%d", port)
	c := Config{Lines: []string{"metadataStoreUrl=" + metadata, "configurationMetadataStoreUrl=" + metadata}}
	bookie := testServer(tb, c)
	check(bookie.reservePorts())
	cmd, err = bookie.command()
	check(err)
	cmd.Args = append(cmd.Args, "--no-broker", "--metadata-url", metadata)
	check(bookie.launch(cmd))
	waittest.Until(tb, "the bookie listens", func() bool {
		conn, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", bookie.bookiePort))
		return err == nil && conn.Close() == nil
	})
	start := func() *Broker {
		s := testServer(tb, c)
		s.brokerOnly = true
		check(s.start())
		return &Broker{tb, s}
	}
	return start(), start()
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

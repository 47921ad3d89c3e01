// SPDX-License-Identifier: Apache-2.0

package natsbroker

import (
	"fmt"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
)

// StartCluster starts n servers that run until the test ends. The server at index i has the name
// and the placement tag [ServerName](i). The cluster may not have elected a leader yet.
func StartCluster(tb testing.TB, n int) []*daemon.Server {
	tb.Helper()
	return StartClusterVia(tb, n, daemon.Direct)
}

// StartClusterVia is like [StartCluster], but the Route gives the addresses at which the servers reach each other.
func StartClusterVia(tb testing.TB, n int, via daemon.Route) []*daemon.Server {
	tb.Helper()
	var addresses, advertised, routes []string
	for i := range n {
		port, release, err := freeport.Reserve()
		if err != nil {
			tb.Fatal(err)
		}
		tb.Cleanup(func() { _ = release() })
		addresses = append(addresses, fmt.Sprint("127.0.0.1:", port))
		advertised = append(advertised, via(i, addresses[i]))
		routes = append(routes, fmt.Sprintf(`"nats://%s"`, advertised[i]))
	}
	var servers []*daemon.Server
	for i, address := range addresses {
		extra := fmt.Sprintf("server_name: %[1]s\nserver_tags: [%[1]s]\ncluster { name: test, listen: %q, advertise: %q, routes: [%s] }",
			ServerName(i), address, advertised[i], strings.Join(routes, ", "))
		servers = append(servers, daemon.Start(tb, Config{Extra: extra}.Setup))
	}
	return servers
}

// ServerName returns the name of a cluster's server at index i.
func ServerName(i int) string { return fmt.Sprint("server", i) }

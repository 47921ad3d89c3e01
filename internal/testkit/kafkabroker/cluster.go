// SPDX-License-Identifier: Apache-2.0

package kafkabroker

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
)

// clusterProperties leaves Kafka's timeouts at their defaults. The offsets topic has one partition, so
// all groups have the same coordinator.
const clusterProperties = `process.roles=broker,controller
controller.listener.names=CONTROLLER
inter.broker.listener.name=PEER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PEER:PLAINTEXT,PLAIN:PLAINTEXT
default.replication.factor=3
min.insync.replicas=2
offsets.topic.num.partitions=1
log.cleaner.dedupe.buffer.size=8388608
`

// StartCluster starts n nodes, at least three, that run until the test ends. Each is a broker and a
// controller, and has its index as its ID. The Route gives the addresses at which they reach each other.
func StartCluster(tb testing.TB, n int, via daemon.Route) []*daemon.Server {
	tb.Helper()
	jars, err := installation()
	if err != nil {
		tb.Fatal(err)
	}
	address := func() string { return fmt.Sprint("127.0.0.1:", freeport.Hold(tb)) }
	var controllers, voters []string
	for i := range n {
		controllers = append(controllers, address())
		voters = append(voters, fmt.Sprint(i, "@", via(i, controllers[i])))
	}
	var setups []daemon.Setup
	for i, controller := range controllers {
		peer, plain := address(), address()
		setups = append(setups, nodeSetup(jars, plain, []string{
			clusterProperties,
			fmt.Sprint("node.id=", i),
			"controller.quorum.voters=" + strings.Join(voters, ","),
			fmt.Sprintf("listeners=CONTROLLER://%s,PEER://%s,PLAIN://%s", controller, peer, plain),
			fmt.Sprintf("advertised.listeners=CONTROLLER://%s,PEER://%s,PLAIN://%s", via(i, controller), via(i, peer), plain),
		}))
	}
	return daemon.StartCluster(tb, setups)
}

func nodeSetup(jars, url string, properties []string) daemon.Setup {
	return func(s *daemon.Server) error {
		file := filepath.Join(s.Dir, "server.properties")
		text := strings.Join(properties, "\n") + "\nlog.dirs=" + filepath.Join(s.Dir, "data")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			return err
		}
		format := java(jars, s.Dir, false, "kafka.tools.StorageTool", "format", "-t", "bG9uZ3Nob3JlLXRlc3RzLg", "-c", file)
		if out, err := format.CombinedOutput(); err != nil {
			return fmt.Errorf("format Kafka's storage: %w\n%s", err, out)
		}
		s.URL = url
		s.Command = func() *exec.Cmd { return java(jars, s.Dir, false, "kafka.Kafka", file) }
		s.Ready = func(ctx context.Context) error { return ready(ctx, url) }
		return nil
	}
}

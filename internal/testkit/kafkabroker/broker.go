// SPDX-License-Identifier: Apache-2.0

// Package kafkabroker runs a one-node Kafka cluster for tests.
package kafkabroker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

// Config configures a broker. The zero value keeps Kafka's defaults, apart from those that
// need more nodes or only slow tests down.
type Config struct {
	Partitions int       // num.partitions, the default for new topics; 0 means 1
	Load       bool      // tune the JVM for throughput instead of fast startup
	Properties []string  // more lines for server.properties
	Security   *Security // if not nil, Setup adds TLS and SASL listeners, and stores their details here
}

// oneNode holds the properties that every broker gets.
const oneNode = `process.roles=broker,controller
node.id=1
controller.listener.names=CONTROLLER
inter.broker.listener.name=PLAIN
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=1
group.initial.rebalance.delay.ms=0
group.min.session.timeout.ms=1000
log.cleaner.dedupe.buffer.size=8388608
broker.heartbeat.interval.ms=500
broker.session.timeout.ms=4000
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAIN:PLAINTEXT,TLS:SSL,LOGIN:SASL_SSL
`

// Setup is a [daemon.Setup]. The server's URL is the address of a listener without TLS or logins.
func (c Config) Setup(s *daemon.Server) error {
	jars, err := installation()
	if err != nil {
		return err
	}
	var controller string
	if err := reserve(s, &s.URL, &controller); err != nil {
		return err
	}
	listeners := "PLAIN://" + s.URL
	properties := []string{
		oneNode, "log.dirs=" + filepath.Join(s.Dir, "data"), "controller.quorum.voters=1@" + controller,
		fmt.Sprint("num.partitions=", max(c.Partitions, 1)),
	}
	file := filepath.Join(s.Dir, "server.properties")
	format := []string{"kafka.tools.StorageTool", "format", "-t", "bG9uZ3Nob3JlLXRlc3RzLg", "-c", file}
	if c.Security != nil {
		more, err := c.Security.setup(s)
		if err != nil {
			return err
		}
		listeners += ",TLS://" + c.Security.TLSURL + ",LOGIN://" + c.Security.LoginURL
		properties, format = append(properties, more), append(format, scramUsers()...)
	}
	properties = append(properties, "listeners=CONTROLLER://"+controller+","+listeners, "advertised.listeners="+listeners)
	if err := os.WriteFile(file, []byte(strings.Join(append(properties, c.Properties...), "\n")), 0o600); err != nil {
		return err
	}
	if out, err := java(jars, s.Dir, false, format...).CombinedOutput(); err != nil {
		return fmt.Errorf("format Kafka's storage: %w\n%s", err, out)
	}
	s.Command = func() *exec.Cmd { return java(jars, s.Dir, c.Load, "kafka.Kafka", file) }
	s.Ready = func(ctx context.Context) error { return ready(ctx, s.URL) }
	return nil
}

// installation returns the directory of Kafka's jars. Set LONGSHORE_KAFKA to such a directory
// to test another version.
func installation() (string, error) {
	if jars := os.Getenv("LONGSHORE_KAFKA"); jars != "" {
		return jars, nil
	}
	return programtest.Install("jars.sh", "kafkabroker")
}

// reserve sets each address to a free port on loopback.
func reserve(s *daemon.Server, addresses ...*string) error {
	for _, address := range addresses {
		port, err := s.Port()
		if err != nil {
			return err
		}
		*address = fmt.Sprint("127.0.0.1:", port)
	}
	return nil
}

// java returns a command that runs one of Kafka's classes, with its temporary files in dir.
func java(jars, dir string, load bool, args ...string) *exec.Cmd {
	flags := []string{
		"-Xmx1g", "-XX:-UsePerfData", "-XX:+ExitOnOutOfMemoryError", "-Djava.io.tmpdir=" + dir, "-Djava.net.preferIPv4Stack=true",
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", filepath.Join(jars, "*"),
		// This class logs Kafka's version. Its package differs between releases.
		"-Dorg.slf4j.simpleLogger.log.org.apache.kafka.common.utils.AppInfoParser=info",
		"-Dorg.slf4j.simpleLogger.log.org.apache.kafka.common.utils.internals.AppInfoParser=info",
	}
	if !load {
		flags = append(flags, "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xmn128m")
	}
	return exec.Command("java", append(flags, args...)...)
}

// ready returns nil once the group coordinator answers. The coordinator is the last component to start.
func ready(ctx context.Context, address string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.RequestRetries(0), kgo.DisableClientMetrics())
	if err != nil {
		return err
	}
	defer client.Close()
	request := kmsg.NewPtrOffsetFetchRequest()
	request.Group = "ready"
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(response.ErrorCode); !errors.Is(err, kerr.GroupIDNotFound) {
		return err
	}
	return nil
}

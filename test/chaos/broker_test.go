// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
)

const (
	clusterSize = 3
	// keys is the number of message keys. On Kafka, each key has its own partition and leader.
	keys = 3
	// requestTimeout is short, so that a request lost in an election is soon repeated.
	requestTimeout = 3 * time.Second
)

type object = map[string]any

// broker controls one kind of cluster during a test, using only that broker's native client.
// A message's payload is its ID.
type broker interface {
	String() string
	start(t *testing.T, via daemon.Route) nodes

	// create creates the topics, with a replica on each node that stores messages. It may be repeated after an error.
	create(ctx context.Context, urls []string, t topics) error
	// leader returns the index of the node that the service depends on most.
	leader(ctx context.Context, urls []string, t topics) (int, error)
	// checkReplicas returns nil once every node has caught up.
	checkReplicas(ctx context.Context, urls []string, t topics) error

	// dial returns a producer for the source topic.
	dial(url string, t topics) (producer, error)
	// read calls found for each message in the service's destination topic, until ctx ends or reading fails.
	// Calling it again after a failure skips no messages.
	read(ctx context.Context, url string, t topics, found func(id int)) error

	// configure returns the service's endpoint settings, subscription name and subscription options.
	configure(j job) (settings object, name string, options object)
	// forward forwards messages as the service does, but with the native client. It runs until ctx ends, and is
	// restarted if it fails.
	forward(ctx context.Context, j job, forwarded func(id int)) error

	orderedBroker
}

// grace returns extra time to allow for a takeover. Pulsar needs 30 s to replace a silent broker, and up to
// 60 s to drop a silent consumer.
func grace(b broker) time.Duration {
	if b == (pulsarBroker{}) {
		return 30 * time.Second
	}
	return 0
}

// producer publishes to the source topic, and waits for the confirmation. Closing the producer ends that wait.
type producer struct {
	publish func(ctx context.Context, id int) error
	close   func()
}

// topics is the common prefix of one trial's topic and group names.
type topics string

func (t topics) source() string             { return string(t) + "-source" }
func (t topics) group(of team) string       { return string(t) + "-for-" + string(of) }
func (t topics) destination(of team) string { return string(t) + "-from-" + string(of) }

func payload(id int) []byte { return []byte(strconv.Itoa(id)) }

func parseID(payload []byte) int {
	id, err := strconv.Atoi(string(payload))
	if err != nil {
		panic(err)
	}
	return id
}

// persist calls f until it succeeds or ctx ends. It returns the last error.
func persist(ctx context.Context, f func() error) error {
	for pace := time.Tick(200 * time.Millisecond); ; {
		err := f()
		if err == nil {
			return nil
		}
		select {
		case <-pace:
		case <-ctx.Done():
			return err
		}
	}
}

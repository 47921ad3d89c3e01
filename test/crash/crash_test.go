// SPDX-License-Identifier: Apache-2.0

//go:build unix

package crash

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/paralleltest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
)

const defaultKills = 24

// takeover is how long a broker waits before it redelivers a killed consumer's messages. It is far
// below the defaults, because every kill adds this much time to the test.
const takeover = "6s"

var (
	killCount = flag.Int("kills", defaultKills, "kills for each transport")
	seed      = flag.Uint64("seed", 1, "seed for the kill points")
	burstSize = flag.Int("burst", 100, "retries that fall due together, on top of twice the broker's queue limit")
)

// children maps an environment variable to the function that the test binary runs when that variable is set.
var children = map[string]func(config string) error{serviceEnv: runService}

// pulsar is the shared Pulsar broker. Only integration tests start it.
var pulsar pulsarbroker.Shared

type object = map[string]any

// source describes the transport under test.
type source struct {
	Plugin         host.Plugin
	Topic          string
	Settings       object
	Options        object // subscription options
	OrderedOptions object // if set, replaces Options in ordered modes

	Route        core.RetryKind // how messages are retried, unless the mode asks for local retries
	LimitedDelay bool           // the broker limits the delay of a nack

	sender      object // the settings of the endpoint that sends the load
	queueLimit  int    // the broker drops messages when a subscriber is this far behind
	partitioned bool   // order is kept only among messages with the same partition-key
	keepsOrder  bool   // a single instance keeps key order across restarts, even if Explain does not promise it
	restart     func() // shuts the round's own broker down, and starts it again

	// create, if set, creates a round's topic and returns its full name.
	create func(name string, m mode) string
}

// routeRules returns the rules with which a host that has a journal takes s.Route.
func (s source) routeRules(e *host.Endpoint) []host.Rule {
	switch {
	case s.Route == core.RetryCopy:
		return []host.Rule{host.RetryTo(e.To(s.Topic))}
	case s.LimitedDelay: // no other rule makes such a host nack
		return []host.Rule{host.Lossy()}
	}
	return nil
}

func TestMain(m *testing.M) {
	for env, run := range children {
		if config := os.Getenv(env); config != "" {
			if err := run(config); err != nil {
				fmt.Fprintln(os.Stderr, err)
				os.Exit(1)
			}
			return
		}
	}
	paralleltest.AtMost(4)
	pulsar.Main(m)
}

func TestGuaranteesHoldOnPipe(t *testing.T) {
	testGuarantees(t, func(t *testing.T) source {
		p := plugin(t, "pipe")
		p.Stdio = &host.Stdio{}
		return source{Plugin: p, Settings: object{"loopback": true}, Route: core.RetryCopy}
	})
}

func TestGuaranteesHoldOnFile(t *testing.T) {
	testGuarantees(t, func(t *testing.T) source {
		settings := object{"path": filepath.Join(t.TempDir(), "jobs.ss")}
		return source{Plugin: plugin(t, "file"), Settings: settings, Options: object{"group": "service"}, Route: core.RetryNack, sender: settings}
	})
}

func TestGuaranteesHoldOnZeroMQ(t *testing.T) {
	testGuarantees(t, func(t *testing.T) source {
		address := fmt.Sprintf("tcp://127.0.0.1:%d", freeport.Hold(t))
		return source{
			Plugin:   plugin(t, "zmq"),
			Settings: object{"pattern": "queue", "bind": address},
			Route:    core.RetryCopy,
			sender:   object{"pattern": "queue", "connect": []string{address}},
		}
	})
}

// suite holds the state of one transport's tests.
type suite struct {
	transport string
	kills     int
	newSource func(*testing.T) source
	topics    atomic.Int64

	mu  sync.Mutex
	sum totals
}

func testGuarantees(t *testing.T, newSource func(*testing.T) source) {
	t.Parallel()
	newSuite(t, newSource).testAlone(t)
}

// newSuite returns a suite that logs its totals when t ends.
func newSuite(t *testing.T, newSource func(*testing.T) source) *suite {
	s := &suite{transport: strings.TrimPrefix(t.Name(), "TestGuaranteesHoldOn"), kills: *killCount, newSource: newSource}
	if testing.Short() {
		s.kills = minRounds
	}
	t.Cleanup(func() {
		t.Logf("%s, seed %d: %d kills, %v", s.transport, *seed, s.sum.kills, s.sum)
		if s.sum.safe == 0 {
			t.Error("Explain calls no message safe, so the test proves nothing")
		}
	})
	return s
}

// testAlone runs the tests that have one service at a time.
func (s *suite) testAlone(t *testing.T) {
	s.testKills(t)
	s.testScenarios(t)
}

// run calls runRound in a parallel subtest.
func (s *suite) run(t *testing.T, name string, config service, test func(*round)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		s.runRound(t, config, test)
	})
}

// runRound runs a test with a new source, and then checks its messages against the guarantees.
func (s *suite) runRound(t *testing.T, config service, test func(*round)) {
	dir, err := os.MkdirTemp("", "crash") // t.TempDir is too long for Unix sockets
	check(t, err)
	defer os.RemoveAll(dir)
	config.Source, config.FilePlugin, config.Dir = s.newSource(t), plugin(t, "file"), dir
	config.Source.Topic = fmt.Sprint("jobs", s.topics.Add(1))
	if create := config.Source.create; create != nil {
		config.Source.Topic = create(config.Source.Topic, config.Mode)
	}
	if config.Victim == core.PartyTargetPlugin { // no consumer is killed, so the short redelivery timeout is not needed
		maps.DeleteFunc(config.Source.Options, func(_ string, value any) bool { return value == takeover })
	}
	r := newRound(t, config)
	defer func() {
		r.close()
		s.mu.Lock()
		defer s.mu.Unlock()
		r.audit(t, &s.sum)
		if t.Failed() {
			t.Logf("service log:\n%s", &r.log)
		}
	}()
	test(r)
}

func plugin(t *testing.T, name string) host.Plugin {
	t.Helper()
	return host.Plugin{Name: name, Path: programtest.Path(t, "./plugins/"+name+"/longshore-transport-"+name)}
}

func check(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

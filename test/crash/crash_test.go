// SPDX-License-Identifier: Apache-2.0

package crash

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/paralleltest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

// killsPerRound is small because a later kill can free a message that an earlier one
// left stuck.
const killsPerRound = 20

var (
	killCount = flag.Int("kills", 16, "kills for each transport")
	seed      = flag.Uint64("seed", 1, "seed for the kill points")
)

type object = map[string]any

// source describes the transport under test.
type source struct {
	Plugin   host.Plugin
	Topic    string
	Settings object
	Options  object // of the subscription
	sender   object // the settings of the endpoint that sends the load
}

func TestMain(m *testing.M) {
	if config := os.Getenv(serviceEnv); config != "" {
		if err := runService(config); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	paralleltest.AtMost(4)
	leaktest.Main(m)
}

func TestGuaranteesHoldOnPipe(t *testing.T) {
	testGuarantees(t, func(t *testing.T) source {
		p := plugin(t, "pipe")
		p.Stdio = &host.Stdio{}
		return source{Plugin: p, Settings: object{"loopback": true}}
	})
}

func TestGuaranteesHoldOnFile(t *testing.T) {
	testGuarantees(t, func(t *testing.T) source {
		settings := object{"path": filepath.Join(t.TempDir(), "jobs.ss")}
		return source{Plugin: plugin(t, "file"), Settings: settings, Options: object{"group": "service"}, sender: settings}
	})
}

func TestGuaranteesHoldOnZeroMQ(t *testing.T) {
	testGuarantees(t, func(t *testing.T) source {
		address := fmt.Sprintf("tcp://127.0.0.1:%d", freeport.Hold(t))
		return source{
			Plugin:   plugin(t, "zmq"),
			Settings: object{"pattern": "queue", "bind": address},
			sender:   object{"pattern": "queue", "connect": []string{address}},
		}
	})
}

// testGuarantees divides the kills into rounds, each with a new source and one victim.
func testGuarantees(t *testing.T, newSource func(*testing.T) source) {
	t.Parallel()
	victims := []core.Party{core.PartyHost, core.PartySourcePlugin, core.PartyHost, core.PartyTargetPlugin}
	if *killCount < len(victims) {
		t.Fatalf("%d kills are too few: use at least %d for each transport", *killCount, len(victims))
	}
	var mu sync.Mutex
	var sum totals
	t.Cleanup(func() {
		t.Logf("%s, seed %d: %v", strings.TrimPrefix(t.Name(), "TestGuaranteesHoldOn"), *seed, sum)
		if sum.safe == 0 {
			t.Error("Explain calls no message safe, so the test proves nothing")
		}
	})
	rounds := max(len(victims), (*killCount+killsPerRound-1)/killsPerRound)
	for i := range rounds {
		victim := victims[i%len(victims)]
		t.Run(fmt.Sprintf("%d-%v", i, victim), func(t *testing.T) {
			t.Parallel()
			dir, err := os.MkdirTemp("", "crash") // t.TempDir is too long for Unix sockets
			check(t, err)
			defer os.RemoveAll(dir)
			r := &round{t: t, progress: make(chan struct{}, 1), service: service{
				Source: newSource(t), FilePlugin: plugin(t, "file"), Dir: dir, Victim: victim, Seed: *seed<<20 + uint64(i),
			}}
			r.service.Source.Topic = fmt.Sprint("jobs", i)
			defer func() {
				mu.Lock()
				defer mu.Unlock()
				if broken := r.audit(&sum); len(broken) > 0 {
					t.Errorf("%d messages broke the guarantees %+v:\n%s", len(broken), r.guarantees, strings.Join(broken[:min(len(broken), 10)], "\n"))
				}
				if t.Failed() {
					t.Logf("service log:\n%s", &r.log)
				}
			}()
			r.run((*killCount + i) / rounds)
		})
	}
}

func plugin(t *testing.T, name string) host.Plugin {
	t.Helper()
	return host.Plugin{Name: name, Path: programtest.Path(t, "./plugins/"+name+"/longshore-transport-"+name)}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

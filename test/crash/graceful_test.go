// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package crash

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/interop/libzmq"
	"github.com/longshore-go/longshore/internal/testkit/kafkabroker"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/moto"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/rabbitmqbroker"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

const (
	handlerTime = 10 * time.Millisecond
	// longBacklog takes a handler the whole default shutdown timeout, so shutdown must store part of it.
	longBacklog = 2000
	// stopAfter is how many messages are handled before the shutdown.
	stopAfter = 20
	// sentWhileDown is how many messages are sent between the two runs.
	sentWhileDown = 3 * keys
)

// keeping says when a transport keeps messages for a service that is not running.
type keeping int

const (
	keepsNothing keeping = iota
	keepsOnceSubscribed
	keepsAlways
)

// deployment is a service's connection to a transport, in the shortest configuration that starts.
type deployment struct {
	source
	// send, if set, replaces a publisher with the settings source.sender. It sends the IDs in [from, to).
	send func(t *testing.T, from, to int)
}

// A deployer returns a deployment for a new topic.
type deployer func(t *testing.T, topic string, keepOrder bool) deployment

// Each row has the default settings, plus those that create topics and those that a refusal at startup suggests first.
func TestGracefulRestartLosesNothing(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name    string
		backlog int
		keeps   keeping
		setUp   func(t *testing.T) deployer
	}{
		{"Pipe", longBacklog, keepsAlways, func(*testing.T) deployer { return deployPipe }},
		{"ZeroMQ", longBacklog, keepsNothing, func(*testing.T) deployer { return deployZeroMQ }},
		{"MQTT at QoS 0", longBacklog, keepsNothing, func(*testing.T) deployer { return deployMQTT(object{}, object{"qos": 0}) }},
		{"MQTT at QoS 1", 300, keepsOnceSubscribed, func(*testing.T) deployer {
			return deployMQTT(object{"client_id": "service", "session_expiry": "24h"}, nil)
		}},
		{"File", 300, keepsAlways, func(*testing.T) deployer {
			return func(t *testing.T, topic string, keepOrder bool) deployment {
				return deployOn("file", object{"path": filepath.Join(t.TempDir(), "jobs.ss")}, object{"group": "service"})(t, topic, keepOrder)
			}
		}},
		{"Pulsar", 300, keepsAlways, func(t *testing.T) deployer {
			return deployOn("pulsar", object{"url": pulsar.Broker(t).URL()}, object{"subscription": "service"})
		}},
		{"NATS", 300, keepsAlways, func(t *testing.T) deployer {
			url := daemon.Start(t, natsbroker.Config{}.Setup).URL
			return deployOn("nats", object{"url": url, "auto_create": true}, object{"group": "service"})
		}},
		{"RabbitMQ", 300, keepsAlways, func(t *testing.T) deployer {
			url := daemon.Start(t, rabbitmqbroker.Config{}.Setup).URL
			return deployOn("rabbitmq", object{"url": url, "auto_create": true}, nil)
		}},
		{"Kafka", 300, keepsAlways, func(t *testing.T) deployer {
			address := daemon.Start(t, kafkabroker.Config{Partitions: 4}.Setup).URL
			return func(t *testing.T, topic string, keepOrder bool) deployment {
				return deployOn("kafka", object{"brokers": address, "auto_create": true}, object{"group": topic})(t, topic, keepOrder)
			}
		}},
		{"PostgreSQL", 300, keepsAlways, func(t *testing.T) deployer {
			return deployOn("postgres", object{"url": postgres.New(t, "fsync=off").Database(t)}, object{"group": "service"})
		}},
		{"SQS", 60, keepsAlways, deploySQS}, // moto is slow
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			deploy := row.setUp(t)
			var both sync.WaitGroup // they mostly wait, so they share one of the few parallel slots
			for name, keepOrder := range map[string]bool{"plain": false, "ordered": true} {
				both.Go(func() {
					t.Run(name, func(t *testing.T) {
						r := &redeploy{deployment: deploy(t, "restart-"+name, keepOrder), keepOrder: keepOrder}
						r.test(t, row.backlog, row.keeps)
					})
				})
			}
			both.Wait()
		})
	}
}

func deployOn(transport string, settings, options object) deployer {
	return func(t *testing.T, topic string, _ bool) deployment {
		return deployment{source: source{Plugin: plugin(t, transport), Topic: topic, Settings: settings, Options: options, sender: settings}}
	}
}

func deployPipe(t *testing.T, topic string, _ bool) deployment {
	in, writer, err := os.Pipe()
	check(t, err)
	t.Cleanup(func() {
		in.Close()
		writer.Close()
	})
	d := deployOn("pipe", object{}, nil)(t, topic, false)
	d.Plugin.Stdio = &host.Stdio{In: in}
	d.send = func(t *testing.T, from, to int) {
		for id := from; id < to; id++ {
			_, err := fmt.Fprintln(writer, id) // the backlog fits in the pipe's buffer
			check(t, err)
		}
	}
	return d
}

// pyzmqSender exits once the kernel has all its messages.
const pyzmqSender = `
import sys, zmq
address, topic, first, end = sys.argv[1:]
with zmq.Context() as context, context.socket(zmq.PUSH) as push:
    push.linger = -1
    push.connect(address)
    for id in range(int(first), int(end)):
        push.send_multipart([topic.encode(), b"", b"%d" % id])
`

func deployZeroMQ(t *testing.T, topic string, _ bool) deployment {
	address := fmt.Sprintf("tcp://127.0.0.1:%d", freeport.Hold(t))
	d := deployOn("zmq", object{"pattern": "queue", "bind": address}, nil)(t, topic, false)
	d.send = func(t *testing.T, from, to int) {
		ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
		defer cancel()
		python := exec.CommandContext(ctx, libzmq.Python(t), "-c", pyzmqSender, address, topic, strconv.Itoa(from), strconv.Itoa(to))
		if out, err := python.CombinedOutput(); err != nil {
			t.Fatalf("pyzmq: %v\n%s", err, out)
		}
	}
	return d
}

func deployMQTT(session, options object) deployer {
	return func(t *testing.T, topic string, _ bool) deployment {
		url := mosquitto.Start(t, mosquitto.Config{Quiet: true, DefaultLimits: true, Lines: []string{"set_tcp_nodelay true"}}).URL()
		d := deployOn("mqtt", object{"url": url}, options)(t, topic, false)
		d.Settings = object{"url": url}
		maps.Copy(d.Settings, session)
		return d
	}
}

func deploySQS(t *testing.T) deployer {
	url := daemon.Start(t, moto.Setup).URL
	return func(t *testing.T, topic string, keepOrder bool) deployment {
		if keepOrder {
			topic += fifo
		}
		createQueue(t, url, topic)
		return deployment{source: source{Plugin: sqsPlugin(t), Topic: topic, Settings: moto.Settings(url), sender: moto.Settings(url)}}
	}
}

// redeploy runs a service twice on one journal, and records what it handles.
type redeploy struct {
	deployment
	keepOrder bool
	journal   string
	log       logtest.Log

	mu      sync.Mutex
	handled []int // IDs in the order of their successes
	failed  []int
}

func (r *redeploy) test(t *testing.T, backlog int, keeps keeping) {
	r.journal = filepath.Join(t.TempDir(), "journal.db")
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("handled %d different messages; service log:\n%s", r.count(), &r.log)
		}
	})
	if r.send == nil {
		r.send = r.startPublisher(t)
	}

	if keeps == keepsAlways {
		r.send(t, 0, backlog)
	}
	stopping := make(chan struct{})
	stop := r.start(t, func(ctx context.Context) {
		if r.count() >= stopAfter { // a slow sender must not let the service finish the backlog
			select {
			case <-stopping:
			case <-ctx.Done():
			}
		}
		time.Sleep(handlerTime)
	})
	if keeps != keepsAlways {
		r.send(t, 0, backlog)
	}
	waittest.Until(t, "the first messages are handled", func() bool { return r.count() >= stopAfter })
	close(stopping)
	stop()
	if r.count() == backlog {
		t.Fatal("the first run handled the whole backlog, so the test proves nothing")
	}

	total := backlog
	if keeps != keepsNothing {
		total += sentWhileDown
		r.send(t, backlog, total)
	}
	stop = r.start(t, func(context.Context) {})
	waittest.Count(t, "handled messages", total, r.count)
	stop()
	if r.keepOrder {
		r.checkOrder(t)
	}
}

// start runs the service until it is ready. Each handler first calls work.
func (r *redeploy) start(t *testing.T, work func(context.Context)) (stop func()) {
	j, err := journal.Open(r.journal)
	check(t, err)
	t.Cleanup(func() { j.Close() })
	h := host.New(append(patientOptions(r.log.Logger().Handler()), host.WithJournal(j))...)
	var rules []host.Rule
	if r.keepOrder {
		rules = append(rules, host.KeepOrder(), host.ByKeyFunc(func(m core.Message) string {
			id, _ := strconv.Atoi(string(m.Payload)) // the test sends only numbers
			return strconv.Itoa(id % keys)
		}))
	}
	in := h.Endpoint("source", r.Plugin, r.Settings).Subscription(r.Topic, host.Options(r.Options))
	host.Handle(in, func(ctx context.Context, m *host.Message[int]) error {
		work(ctx)
		return r.record(m.Value)
	}, rules...)
	stopHost := runHost(t, h)
	return func() {
		stopHost()
		check(t, j.Close())
	}
}

// record notes a success. Under KeepOrder, a few messages fail once, before and after the restart.
func (r *redeploy) record(id int) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.keepOrder && slices.Contains([]int{5, 18, 50, 290, 1500}, id) && !slices.Contains(r.failed, id) {
		r.failed = append(r.failed, id)
		return errScripted
	}
	r.handled = append(r.handled, id)
	return nil
}

// count returns how many different messages have been handled.
func (r *redeploy) count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(slices.Compact(slices.Sorted(slices.Values(r.handled))))
}

// checkOrder checks that no message overtook an earlier one of its key, and that no key ends on an old value.
func (r *redeploy) checkOrder(t *testing.T) {
	var newest, last [keys]int
	for _, id := range r.handled {
		key := id % keys
		if id > newest[key]+keys {
			t.Fatalf("message %d overtook an earlier one of its key: %v", id, r.handled)
		}
		newest[key], last[key] = max(newest[key], id), id
	}
	if last != newest {
		t.Errorf("the keys end on %v, want %v", last, newest)
	}
}

// startPublisher returns a value for deployment.send.
func (r *redeploy) startPublisher(t *testing.T) func(t *testing.T, from, to int) {
	h := host.New(observerOptions()...)
	p := host.To[int](h, h.Endpoint("sender", r.Plugin, r.sender).To(r.Topic))
	runHost(t, h)
	return func(t *testing.T, from, to int) {
		for id := from; id < to; id++ {
			_, err := p.Publish(t.Context(), id, host.WithHeader("partition-key", strconv.Itoa(id%keys)))
			check(t, err)
		}
	}
}

// runHost runs h until it is ready. It stops gracefully when the test ends, or at the call of stop.
func runHost(t *testing.T, h *host.Host) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	result := make(chan error, 1)
	go func() { result <- h.Run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-result; err != nil { // Run has its own timeouts
			t.Errorf("run: %v", err)
		}
	})
	t.Cleanup(stop)
	check(t, h.WaitReady(ctx))
	return stop
}

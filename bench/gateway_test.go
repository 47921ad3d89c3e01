// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/longshore-go/longshore/bench/source"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/bulk"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/tcpproxy"
)

const (
	sensorTopics      = 1000
	sensorPayloadSize = 200
	// maxDirect limits the number of messages used to measure forwarding without an outage.
	maxDirect = 100_000
	// defaultIdle is how long the idle cost is measured. It equals the longest delay between publish retries.
	defaultIdle = 30 * time.Second
	idleEnv     = "LONGSHORE_BENCH_IDLE"
)

// BenchmarkGateway forwards from one Mosquitto to another across an outage of the uplink, with
// longshore run and a SQLite journal. It reports:
//
//   - disk-B/msg: the largest size of the journal, without SQLite's log of up to 35 MB
//   - idle-%core and idle-written-B/min: the cost of the host and its plugins while the backlog waits
//   - first-ns: the time from the reconnect to the first message
//   - msg/s: the rate of the drain, from its first message to its last
//   - direct-msg/s and drain/direct: the rate of the same service without a cut, and the ratio
//   - rss-B: the peak memory of the host and its plugins
//
// SCALE=10 stores a million messages, and LONGSHORE_BENCH_IDLE=2m lets them wait for two minutes.
// TMPDIR must be on a disk, because Linux does not count writes to tmpfs.
//
// Mosquitto's bridge keeps its backlog in memory and saves it every 30 minutes, so a crash can lose it.
func BenchmarkGateway(b *testing.B) {
	compareOnce(b, "backlog", 100_000,
		variant{"default", func(s *sample) { s.gateway("{}") }},
		variant{"tuned-topic-order", func(s *sample) { s.gateway("{by_topic: true, keep_order: true}") }},
		variant{"mosquitto-bridge", (*sample).bridge})
}

func (s *sample) gateway(policy string) {
	direct := s.directRate(policy)
	local, up := s.startMosquitto(), s.startUplink(s.n)
	g := s.startGateway(local, up, policy)
	up.cut()
	s.publishSensors(local, s.n)
	path := filepath.Join(g.Dir, "gateway.db")
	s.awaitStored(path)
	drain := s.waitAndDrain(up, g.Process.PID())
	s.check(g.Process.Stop()) // checkpoints SQLite's log into the database file, which never shrinks
	s.reportDisk(path)
	s.ReportMetric(direct, "direct-msg/s")
	s.ReportMetric(drain/direct, "drain/direct")
}

// BenchmarkGatewayStall feeds the gateway at half its direct rate. The uplink stands still for three seconds, and the
// input continues for a minute. journal-ns is the time from the stall's end until the journal was last seen in use.
func BenchmarkGatewayStall(b *testing.B) {
	compareOnce(b, "stall", maxDirect,
		variant{"default", func(s *sample) { s.stall("{}") }},
		variant{"tuned-topic-order", func(s *sample) { s.stall("{by_topic: true, keep_order: true}") }})
}

func (s *sample) stall(policy string) {
	const tick = 10 * time.Millisecond
	const ticksPerLook = 25 // reading the journal takes CPU from the host
	perTick := max(int(s.directRate(policy)/2*tick.Seconds()), 1)
	stallTicks, ticks := int(scaled(3*time.Second)/tick), int(scaled(time.Minute)/tick)
	local, up := s.startMosquitto(), s.startUplink(ticks*perTick)
	g := s.startGateway(local, up, policy)
	admin, err := journal.OpenAdmin(filepath.Join(g.Dir, "gateway.db"))
	s.check(err)
	defer admin.Close()

	client, began, lastUsed := bulk.Connect(s, local.URL()), time.Now(), stallTicks
	up.link.Stall()
	for i := range ticks {
		time.Sleep(time.Until(began.Add(time.Duration(i) * tick)))
		if i == stallTicks {
			up.link.Resume()
		}
		sendSensors(client, i*perTick, perTick)
		if i%ticksPerLook == 0 && s.waiting(admin) > 0 {
			lastUsed = max(lastUsed, i)
		}
	}
	up.awaitRate()
	s.ReportMetric(float64(perTick)/tick.Seconds(), "input-msg/s")
	s.ReportMetric(float64(time.Duration(lastUsed-stallTicks)*tick), "journal-ns")
	s.ReportMetric(float64(up.duplicates.Load()), "duplicates")
}

// scaled shortens a duration if SCALE is below 1.
func scaled(d time.Duration) time.Duration { return time.Duration(float64(d) * min(*scale, 1)) }

// directRate forwards a backlog from the local broker, so that no publisher competes for the CPU.
func (s *sample) directRate(policy string) float64 {
	n := min(s.n, maxDirect)
	local, up := s.startMosquitto(), s.startUplink(n)
	g := s.startGateway(local, up, policy) // creates the persistent session, so that the broker queues the messages
	s.check(g.Process.Stop())
	s.publishSensors(local, n)
	s.check(g.Start())
	rate := up.awaitRate()
	s.check(g.Process.Stop())
	return rate
}

func (s *sample) bridge() {
	up := s.startUplink(s.n)
	local := s.startMosquitto("connection uplink", "address "+up.link.Address(), "bridge_protocol_version mqttv50",
		`topic sensors/# out 1 "" site1/`, "cleansession false", "notifications false", "restart_timeout 1")
	up.cut()
	s.publishSensors(local, s.n)
	server := local.Server()
	server.Process.Signal(syscall.SIGUSR1) // saves the backlog
	path := filepath.Join(server.Dir, "mosquitto.db")
	s.await("the saved backlog", func() bool {
		_, err := os.Stat(path)
		return err == nil
	})
	s.reportDisk(path)
	s.waitAndDrain(up, server.Process.PID())
}

// startMosquitto starts a broker whose queue limit is high enough for any backlog.
func (s *sample) startMosquitto(lines ...string) *mosquitto.Broker {
	lines = append([]string{"max_queued_messages 100000000", "set_tcp_nodelay true"}, lines...)
	return mosquitto.Start(s, mosquitto.Config{Quiet: true, Persistent: true, DefaultLimits: true, Lines: lines})
}

const gatewayFile = `
journal: {path: gateway.db}
endpoints:
  local: {transport: mqtt, path: %[1]q, settings: {url: %[2]q, client_id: gateway, clean_start: false, session_expiry: 1h}}
  uplink: {transport: mqtt, path: %[1]q, settings: {url: "mqtt://%[3]s"}}
defaults: %[4]s
subscriptions:
  - from: local
    name: sensors/#
    options: {filter: true}
    forward: {to: uplink, name_template: "site1/{name}"}
    retry: local
    max_attempts: 10
    dead_letter: {store: true}
    lossy: true # no default backoff or shutdown timeout
`

func (s *sample) startGateway(local *mosquitto.Broker, up *uplink, policy string) *daemon.Server {
	cli := programtest.Path(s, "./cmd/longshore")
	file := fmt.Appendf(nil, gatewayFile, s.plugin("mqtt").Path, local.URL(), up.link.Address(), policy)
	return daemon.Start(s, func(g *daemon.Server) error {
		g.Command = func() *exec.Cmd {
			cmd := exec.Command(cli, "run", "--log-format=json", "gateway.yaml")
			cmd.Dir = g.Dir
			return cmd
		}
		g.Ready = g.HasLogged("host is ready")
		return os.WriteFile(filepath.Join(g.Dir, "gateway.yaml"), file, 0o600)
	})
}

func (s *sample) publishSensors(local *mosquitto.Broker, n int) {
	sendSensors(bulk.Connect(s, local.URL()), 0, n)
}

// sendSensors publishes n payloads that start with their numbers.
func sendSensors(client *bulk.Client, first, n int) {
	for i := first; i < first+n; i++ {
		numbered := source.Payload(sensorPayloadSize, i)
		binary.BigEndian.PutUint32(numbered, uint32(i))
		client.Publish(fmt.Sprint("sensors/", i%sensorTopics), numbered, false)
	}
	client.Flush()
}

func (s *sample) awaitStored(path string) {
	admin, err := journal.OpenAdmin(path)
	s.check(err)
	defer admin.Close()
	s.await("the journal to hold the backlog", func() bool {
		time.Sleep(250 * time.Millisecond) // counting a large backlog takes CPU from the host
		return s.waiting(admin) >= s.n
	})
}

// waiting returns the number of messages in the gateway's journal.
func (s *sample) waiting(admin *journal.Admin) int {
	stats, err := admin.LocalStats(s.ctx)
	s.check(err)
	if len(stats) == 0 {
		return 0
	}
	return stats[0].Waiting
}

func (s *sample) reportDisk(path string) {
	info, err := os.Stat(path)
	s.check(err)
	s.ReportMetric(float64(info.Size())/float64(s.n), "disk-B/msg")
}

// waitAndDrain measures process pid while the uplink is down. It then restores the uplink, and returns the
// rate at which the backlog is forwarded.
func (s *sample) waitAndDrain(up *uplink, pid int) float64 {
	s.reportIdle(withPlugins(pid))
	up.link.Resume()
	up.awaitConnection()
	reconnected := time.Now()
	rate := up.awaitRate()
	s.ReportMetric(float64(max(up.first.Sub(reconnected), 0)), "first-ns") // max, because polling can notice the reconnect after the first message
	s.ReportMetric(rate, "msg/s")
	s.ReportMetric(float64(up.duplicates.Load()), "duplicates")
	s.reportMemory(pid)
	return rate
}

func (s *sample) reportIdle(pids []int) {
	if len(pids) == 0 {
		s.Log("the cost of waiting is measured only on Linux")
		return
	}
	start, before := s.read(pids), s.bytesWritten(pids)
	time.Sleep(s.idleTime())
	end, after := s.read(pids), s.bytesWritten(pids)
	took := end.at.Sub(start.at)
	s.ReportMetric(100*float64(end.cpu-start.cpu)/float64(took), "idle-%core")
	s.ReportMetric((after-before)/took.Minutes(), "idle-written-B/min")
}

func (s *sample) idleTime() time.Duration {
	text := os.Getenv(idleEnv)
	if text == "" {
		return scaled(defaultIdle)
	}
	idle, err := time.ParseDuration(text)
	s.check(err)
	return idle
}

// An uplink is a broker behind a link that can be cut. It counts the messages that reach it.
type uplink struct {
	s          *sample
	link       *tcpproxy.Proxy
	duplicates atomic.Int64

	// Only the method receive may use these fields, until it closes the channel complete.
	seen        []bool
	distinct    int
	first, last time.Time
	complete    chan struct{}
}

// startUplink starts an uplink that expects n messages.
func (s *sample) startUplink(n int) *uplink {
	broker := s.startMosquitto()
	up := &uplink{s: s, link: tcpproxy.Start(s, broker.Address(), tcpproxy.Chunks), seen: make([]bool, n), complete: make(chan struct{})}
	bulk.Listen(s, broker.URL(), "site1/#", up.receive)
	return up
}

func (up *uplink) receive(_ string, payload []byte) {
	number := binary.BigEndian.Uint32(payload)
	if up.seen[number] {
		up.duplicates.Add(1)
		return
	}
	up.seen[number] = true
	up.distinct++
	switch up.distinct {
	case 1:
		up.first = time.Now()
	case len(up.seen):
		up.last = time.Now()
		close(up.complete)
	}
}

func (up *uplink) awaitConnection() {
	up.s.await("a connection to the uplink", func() bool { return up.link.Open() > 0 })
}

func (up *uplink) cut() {
	up.awaitConnection()
	up.link.Refuse()
	up.link.Cut()
}

// awaitRate waits for all messages, and returns how many arrived per second.
func (up *uplink) awaitRate() float64 {
	select {
	case <-up.complete:
	case <-up.s.ctx.Done():
		up.s.Fatalf("wait for %d messages at the uplink: %v", len(up.seen), context.Cause(up.s.ctx))
	}
	return float64(up.distinct) / up.last.Sub(up.first).Seconds()
}

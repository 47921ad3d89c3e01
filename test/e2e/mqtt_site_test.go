// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/bulk"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/proxy"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

const (
	// sensors is the number of sensor topics. Messages are numbered from 0, and cycle through these topics.
	sensors = 50
	// sendInterval is long enough that the gateway can stall for eight seconds before Mosquitto drops a message.
	sendInterval = 4 * time.Millisecond

	statusTopic = "site1/status"
	// markerTopic carries marker messages. When a marker arrives, all earlier messages have been recorded.
	markerTopic = "site1/marker"
)

func sensorTopic(message int) string { return fmt.Sprint("sensors/room/", message%sensors) }

// site runs the service file of docs/guides/gateway.md between two Mosquittos with default limits.
type site struct {
	t                 *testing.T
	file, journalPath string
	gateway           *process
	central           *mosquitto.Broker
	localLink, uplink *proxy.Proxy
	devices           *bulk.Client
	sent              int
	ledger            *siteLedger
}

func newSite(t *testing.T) *site {
	central := mosquitto.Start(t, mosquitto.Config{
		Quiet: true, DefaultLimits: true,
		Users: map[string]string{"site1": "secret", "reader": "secret"},
		ACL:   []string{"user site1", "topic write site1/sensors/room/#", "topic write " + statusTopic, "user reader", "topic read #"},
	})
	s := newSiteWithUplink(t, central.Address())
	s.central = central
	s.ledger = &siteLedger{t: t, mayRepeat: map[int]int{}, arrivals: map[int]int{}}
	bulk.Listen(t, "mqtt://reader:secret@"+central.Address(), "site1/#", s.ledger.record)
	return s
}

// newSiteWithUplink returns a site that forwards to the broker at the given address. Its fields
// central and ledger are nil, so the caller must check what arrives.
func newSiteWithUplink(t *testing.T, address string) *site {
	local := mosquitto.Start(t, mosquitto.Config{Quiet: true, DefaultLimits: true})
	s := &site{
		t: t, journalPath: filepath.Join(t.TempDir(), "journal.db"),
		localLink: proxy.Start(t, local.Address()), uplink: proxy.Start(t, address),
		devices: bulk.Connect(t, local.URL()),
	}

	guide, err := os.ReadFile("../../docs/guides/gateway.md")
	s.check(err)
	_, rest, _ := strings.Cut(string(guide), "```yaml\n")
	s.file, _, _ = strings.Cut(rest, "```")
	s.edit("/var/lib/longshore/journal.db", s.journalPath)
	s.edit("mqtt://127.0.0.1:1883", s.localLink.URL())
	s.edit("${env:UPLINK_URL}", "mqtt://site1:secret@"+s.uplink.Address())
	return s
}

func (s *site) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// edit changes the service file.
func (s *site) edit(old, replacement string) {
	if !strings.Contains(s.file, old) {
		s.t.Fatalf("the guide's service file lacks %q", old)
	}
	s.file = strings.ReplaceAll(s.file, old, replacement)
}

// allowOneAttempt makes the gateway dead-letter a message at its first failure.
func (s *site) allowOneAttempt() {
	s.edit("    keep_order: true\n", "    keep_order: true\n    max_attempts: 1\n")
}

// startGateway returns once the gateway has subscribed.
func (s *site) startGateway() {
	mqttPlugin(s.t)
	subscribed := s.localLink.Count(proxy.ToClient, proxy.Suback)
	s.gateway = startProgram(s.t, serviceFile(s.t, s.file), nil, nil)
	s.localLink.Await(proxy.ToClient, proxy.Suback, subscribed+1)
}

// send publishes n retained messages. Like real devices, it does not wait for the gateway.
func (s *site) send(n int) {
	ticker := time.NewTicker(sendInterval)
	defer ticker.Stop()
	for range n {
		<-ticker.C
		s.devices.Publish(sensorTopic(s.sent), []byte(strconv.Itoa(s.sent)), true)
		s.devices.Flush()
		s.sent++
	}
}

// cutAfter cuts the uplink after n more messages have been sent over it, before the last one is confirmed.
func (s *site) cutAfter(n int) { s.uplink.CutAt(proxy.ToClient, proxy.Puback, n, proxy.Before) }

// awaitStored waits until the journal holds exactly n waiting messages.
func (s *site) awaitStored(n int) {
	s.t.Helper()
	admin, err := journal.OpenAdmin(s.journalPath)
	s.check(err)
	defer admin.Close()
	var stored int
	reached := waittest.Within(waittest.Timeout, func() bool {
		all, err := admin.LocalStats(s.t.Context())
		s.check(err)
		stored = 0
		for _, stats := range all {
			stored += stats.Waiting
		}
		return stored == n
	})
	if !reached {
		s.t.Fatalf("the journal holds %d messages, want %d", stored, n)
	}
}

func (s *site) deadTopics() (topics []string) {
	admin, err := journal.OpenAdmin(s.journalPath)
	s.check(err)
	defer admin.Close()
	letters, err := admin.DeadLetters(s.t.Context(), journal.DeadLetterFilter{}, journal.Page{Limit: s.sent})
	s.check(err)
	for _, l := range letters {
		topics = append(topics, l.Message.Name)
	}
	return topics
}

// checkDrain waits until the gateway has no work left. It then checks the central broker's messages,
// and the topics of the dead letters.
func (s *site) checkDrain(wantDead ...string) {
	s.t.Helper()
	s.awaitStored(0)
	if diff := cmp.Diff(s.deadTopics(), wantDead); diff != "" {
		s.t.Fatalf("dead letters (-got +want):\n%s", diff)
	}
	waittest.Count(s.t, "messages arrive", s.sent, s.ledger.distinct)
	markers := s.ledger.markerCount()
	s.central.Publish(mosquitto.Message{Topic: markerTopic, QoS: 1})
	waittest.Count(s.t, "the marker arrives", markers+1, s.ledger.markerCount)
	s.ledger.checkNewest(s.sent)
}

// checkRetained checks what a new subscriber of the central broker receives.
func (s *site) checkRetained() {
	want := []string{statusTopic + " online"}
	for message := s.sent - sensors; message < s.sent; message++ {
		want = append(want, fmt.Sprintf("site1/%s %d", sensorTopic(message), message))
	}
	got := s.central.Subscribe(0, []string{"site1/#"}).Drain()
	slices.Sort(got)
	slices.Sort(want)
	if diff := cmp.Diff(got, want); diff != "" {
		s.t.Errorf("retained messages (-got +want):\n%s", diff)
	}
}

// siteLedger checks each message that reaches the central broker. It is safe for concurrent use.
type siteLedger struct {
	t *testing.T

	mu         sync.Mutex
	arrivals   map[int]int // the number of arrivals of each message
	mayRepeat  map[int]int // the number of faults during which each message could have been in flight
	connection []int       // the messages that arrived on the gateway's current connection
	values     [sensors]int
	markers    int
}

func (l *siteLedger) record(topic string, payload []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case topic == markerTopic:
		l.markers++
	case topic != statusTopic:
		l.recordMessage(topic, string(payload))
	case string(payload) == "offline":
		// The will message shows that the gateway lost its connection. The last bulk.Window messages may be resent.
		for _, message := range l.connection[max(len(l.connection)-bulk.Window, 0):] {
			l.mayRepeat[message]++
		}
		l.connection = nil
	}
}

func (l *siteLedger) recordMessage(topic, payload string) {
	message, err := strconv.Atoi(payload)
	if err != nil || topic != "site1/"+sensorTopic(message) {
		l.t.Errorf("unexpected message %q on %s", payload, topic)
		return
	}
	if previous := message - sensors; previous >= 0 && l.arrivals[previous] == 0 {
		l.t.Errorf("message %d arrived on %s before %d", message, topic, previous)
	}
	l.arrivals[message]++
	if limit := 1 + l.mayRepeat[message]; l.arrivals[message] > limit {
		l.t.Errorf("message %d arrived %d times, want at most %d", message, l.arrivals[message], limit)
	}
	l.connection = append(l.connection, message)
	l.values[message%sensors] = message
}

// allowRepeats allows one more duplicate of each message whose number is in the range [first, end).
func (l *siteLedger) allowRepeats(first, end int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for message := first; message < end; message++ {
		l.mayRepeat[message]++
	}
}

func (l *siteLedger) distinct() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.arrivals)
}

func (l *siteLedger) markerCount() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.markers
}

func (l *siteLedger) checkNewest(sent int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for want := sent - sensors; want < sent; want++ {
		if got := l.values[want%sensors]; got != want {
			l.t.Errorf("%s ends on message %d, want %d", sensorTopic(want), got, want)
		}
	}
}

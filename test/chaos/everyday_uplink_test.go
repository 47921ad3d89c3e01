// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"encoding/json"
	"path"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/history"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/bulk"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/proxy"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// uplinkCutTime is how long the uplink is down. After one minute, waiting messages move from RabbitMQ to the journal.
const uplinkCutTime = 70 * time.Second

// uplinkJob configures the MQTT broker to which a replica forwards each update, on the topic FLOW/KEY.
type uplinkJob struct {
	Plugin host.Plugin
	URL    string
}

// startUplink starts a Mosquitto behind a proxy, and records the forwarded messages that reach it.
func (tr *everydayTrial) startUplink() *uplinkJob {
	b := mosquitto.Start(tr, mosquitto.Config{Quiet: true, DefaultLimits: true})
	tr.uplink = proxy.Start(tr, b.Address())
	bulk.Listen(tr, b.URL(), "#", func(topic string, payload []byte) {
		var u update
		if err := json.Unmarshal(payload, &u); err != nil {
			tr.Errorf("decode a forward to %s: %v", topic, err)
			return
		}
		tr.ledgers[flow(path.Dir(topic))].record(u, history.Event{Kind: history.Forwarded})
	})
	return &uplinkJob{Plugin: buildPlugin(tr.T, mqttBroker), URL: tr.uplink.URL()}
}

func (tr *everydayTrial) cutUplink() {
	tr.work()
	tr.uplink.Refuse()
	tr.uplink.CutAt(proxy.ToClient, proxy.Puback, 1, proxy.Before) // drop the connection while a forwarded message is unconfirmed
	waittest.Until(tr, "the uplink is cut", func() bool { return tr.uplink.Open() == 0 })
	tr.addToAll(history.Event{Kind: history.Note, Text: "the uplink is cut"})
	tr.checkBacklogs()
	time.Sleep(uplinkCutTime)
	tr.uplink.Resume()
	tr.addToAll(history.Event{Kind: history.Healed})
	tr.hurry()

	forwarded := func() bool {
		return !slices.ContainsFunc(everydayFlows, func(f flow) bool { return tr.ledgers[f].distinctForwards() < tr.sent })
	}
	if !waittest.Within(tr.limits.Recovery, forwarded) {
		tr.Errorf("the backlogs were not forwarded within %v after the cut", tr.limits.Recovery)
	}
}

// auditUplink checks that the uplink got no more duplicates than there were messages in flight when it went down.
func (tr *everydayTrial) auditUplink() {
	repeats := 0
	for _, l := range tr.ledgers {
		repeats += len(l.times(history.Forwarded)) - l.distinctForwards()
	}
	if repeats > bulk.Window {
		tr.Errorf("%d forwards were repeated, want at most %d", repeats, bulk.Window)
	}
}

func (l *flowLedger) distinctForwards() int {
	messages := map[string]bool{}
	for _, e := range l.all() {
		if e.Kind == history.Forwarded {
			messages[e.Message] = true
		}
	}
	return len(messages)
}

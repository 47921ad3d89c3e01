// SPDX-License-Identifier: Apache-2.0

//go:build integration && history && unix

package compat_test

import (
	"fmt"
	"net/http/httptest"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func TestEarlierReplicaRunsTheMessagesThatWaitForTheHandler(t *testing.T) {
	for _, release := range earlierReleases {
		t.Run(release.name, func(t *testing.T) {
			const burst, leastStored = 600, 256
			previous := buildRelease(t, release.name, "mqtt")
			shared := fmt.Sprintf("{postgres: %q, service: shop}", postgres.New(t, "fsync=off").Database(t))
			f := &fleet{t: t, broker: mosquitto.Start(t, mosquitto.Config{DefaultLimits: true}), journals: [2]string{shared, shared}, runs: map[string]int{}}
			f.handler = httptest.NewServer(f)
			t.Cleanup(f.handler.Close)

			slow := fmt.Sprintf("  - {from: bus, name: readings, rate_limit: {per_second: 0.01}, http: {url: %q}}\n", f.handler.URL)
			f.replicas[0] = startReplica(t, bin, fmt.Sprintf(sessionFile, shared, f.broker.URL(), 0)+slow)
			var payloads []string
			for i := range burst {
				payloads = append(payloads, fmt.Sprint(i))
			}
			f.broker.PublishAll(mosquitto.Message{Topic: "readings", QoS: 1}, payloads...)

			f.start(1, previous, sessionFilter{name: "readings"})
			waittest.Count(t, "the earlier release runs stored messages", leastStored, func() int {
				f.mu.Lock()
				defer f.mu.Unlock()
				return len(f.runs)
			})
			f.stop(0)
			f.start(0, previous, sessionFilter{name: "readings"})
			f.await(payloads, 1)
		})
	}
}

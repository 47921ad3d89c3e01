// SPDX-License-Identifier: Apache-2.0

//go:build integration

package nats_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

const clusterConfig = `server_name: n%[1]d
cluster { name: test, listen: "127.0.0.1:%[1]d", routes: ["nats://127.0.0.1:%d", "nats://127.0.0.1:%d"] }`

// A replicated consumer delays each message until it has a quorum. It does not delay the status
// message that ends a pull with a byte limit, so the status can arrive first.
func TestReplicatedConsumerDeliversEveryMessageTheFirstTime(t *testing.T) {
	t.Parallel()
	var ports [2]int
	for i := range ports {
		port, release, err := freeport.Reserve()
		check(t, err)
		t.Cleanup(func() { check(t, release()) })
		ports[i] = port
	}
	var url string
	for _, port := range ports {
		url = daemon.Start(t, natsbroker.Config{Extra: fmt.Sprintf(clusterConfig, port, ports[0], ports[1])}.Setup).URL
	}
	f := fixtureAt(t, url)
	waittest.Until(t, "a replicated stream", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second) // a cluster without a leader does not answer
		defer cancel()
		_, err := f.js.CreateStream(ctx, jetstream.StreamConfig{Name: f.name, Replicas: len(ports)})
		if err == nil {
			_, err = f.js.Publish(ctx, f.name, []byte("0"), jetstream.WithMsgID("0"))
		}
		return err == nil
	})
	payloads := []string{"0"}
	for i := 1; i < 100; i++ {
		payloads = append(payloads, strconv.Itoa(i)+strings.Repeat(" ", i*100))
	}
	f.produce(payloads[1:]...)
	f.subscribe(f.name, options{Group: "g", AckWait: core.Duration(time.Hour)}).expect(payloads...)
}

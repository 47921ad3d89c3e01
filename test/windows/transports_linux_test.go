// SPDX-License-Identifier: Apache-2.0

//go:build integration && emulation

package windows

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/kafkabroker"
	"github.com/longshore-go/longshore/internal/testkit/moto"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
	"github.com/longshore-go/longshore/internal/testkit/rabbitmqbroker"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// TestRoundTrip covers the transports on which the conformance suite does not run.
func TestRoundTrip(t *testing.T) {
	const create = "auto_create=true"
	for transport, startBroker := range map[string]func(*testing.T) (settings []string){
		"kafka": func(t *testing.T) []string {
			return []string{"brokers=" + daemon.Start(t, kafkabroker.Config{}.Setup).URL, create}
		},
		"nats": func(t *testing.T) []string {
			return []string{"url=" + daemon.Start(t, natsbroker.Config{}.Setup).URL, create}
		},
		"postgres": func(t *testing.T) []string {
			return []string{"url=" + postgres.New(t).Database(t)}
		},
		"pulsar": func(t *testing.T) []string {
			return []string{"url=" + pulsarbroker.Start(t, pulsarbroker.Config{}).URL()}
		},
		"rabbitmq": func(t *testing.T) []string {
			return []string{"url=" + daemon.Start(t, rabbitmqbroker.Config{}.Setup).URL, create}
		},
		"sqs": func(t *testing.T) []string {
			url := daemon.Start(t, moto.Setup).URL
			if _, err := moto.CreateQueue(t.Context(), url, "orders", nil); err != nil {
				t.Fatal(err)
			}
			return []string{"endpoint=" + url, "region=" + moto.Region, "access_key_id=testing", "secret_access_key=testing"}
		},
	} {
		t.Run(transport, func(t *testing.T) {
			t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
			endpoint := []string{"-t", transport, "--env", "AWS_EC2_METADATA_DISABLED"}
			for _, setting := range startBroker(t) {
				endpoint = append(endpoint, "-s", setting)
			}
			dir := t.TempDir()
			if transport == "nats" { // only a publish creates the stream
				longshore(t, dir, slices.Concat([]string{"pub", "orders", "unread"}, endpoint)...)
			}
			sub := slices.Concat([]string{"sub", "orders", "--consume", "--count", "1"}, endpoint)
			log := start(t, wine(t, dir, filepath.Join(*programs, "longshore.exe"), sub...))
			waittest.Until(t, "sub is ready", func() bool { return strings.Contains(log(), "Subscribed") })
			longshore(t, dir, slices.Concat([]string{"pub", "orders", "café 17"}, endpoint)...)
			waittest.Until(t, "sub has printed the message and exited", func() bool {
				return strings.Contains(log(), "café 17\n") && runningPlugins(t) == 0
			})
		})
	}
}

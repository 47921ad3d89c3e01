// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pulsar_test

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
)

func TestSubCommandLeavesNoSubscriptionBehind(t *testing.T) {
	t.Parallel()
	bin := t.TempDir()
	if err := programtest.BuildInto(bin, "./cmd/longshore", "./plugins/pulsar/longshore-transport-pulsar"); err != nil {
		t.Fatal(err)
	}
	b, topic := broker.Broker(t), newService(t, serviceOptions{}).topic("t")
	b.CreateTopic(topic)
	b.CreateSubscription(topic, "service")
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	tool := func(name, arg string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, filepath.Join(bin, "longshore"), name, "-t", "pulsar", "-s", "url="+b.URL(), "--timeout=1m", topic, arg)
		cmd.Stderr = t.Output()
		return cmd
	}
	if err := tool("pub", "old").Run(); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	sub := tool("sub", "--count=1")
	sub.Stdout = &out
	if err := sub.Start(); err != nil {
		t.Fatal(err)
	}
	b.Await(topic, "a second subscription", func(s pulsarbroker.Stats) bool { return len(s.Subscriptions) == 2 })
	if err := tool("pub", "new").Run(); err != nil {
		t.Error(err)
	}
	if err := sub.Wait(); err != nil || out.String() != "["+topic+"] new\n" {
		t.Errorf("got %q, %v, want only the new message", out.String(), err)
	}
	b.Await(topic, "only the service's subscription, with both messages", func(s pulsarbroker.Stats) bool {
		return len(s.Subscriptions) == 1 && s.Subscriptions["service"].Backlog == 2
	})
}

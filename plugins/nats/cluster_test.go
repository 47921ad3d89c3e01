// SPDX-License-Identifier: Apache-2.0

package nats_test

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/nats/settings"
)

// createInCluster creates a stream whose subject is its name, and stores the message "0" in it.
func (f *fixture) createInCluster(config jetstream.StreamConfig) {
	f.Helper()
	waittest.Until(f, "stream "+config.Name+" has a leader", func() bool {
		ctx, cancel := context.WithTimeout(f.Context(), time.Second) // a cluster without a leader does not answer
		defer cancel()
		_, err := f.js.CreateStream(ctx, config)
		if err == nil {
			_, err = f.js.Publish(ctx, config.Name, []byte("0"), jetstream.WithMsgID("0"))
		}
		return err == nil
	})
}

// onServer configures a stream with one replica, on the cluster's server at index i.
func onServer(name string, i int) jetstream.StreamConfig {
	return jetstream.StreamConfig{Name: name, Placement: &jetstream.Placement{Tags: []string{natsbroker.ServerName(i)}}}
}

// wantTransient checks that err is a transient fault, and returns its message.
func wantTransient(t *testing.T, err error) string {
	t.Helper()
	f, _ := errors.AsType[*core.Fault](err)
	if f == nil || !f.Transient {
		t.Fatalf("got %#v, want a transient fault", err)
	}
	return f.Message
}

func TestStreamOnAStoppedServerFailsAsTransient(t *testing.T) {
	t.Parallel()
	servers := natsbroker.StartCluster(t, 3)
	f := fixtureAt(t, servers[0].URL)
	f.settings.AutoCreate = true
	f.createInCluster(onServer(f.name, 2))
	check(t, servers[2].Process.Stop())
	conn := f.connect()
	// Requests time out until the cluster has noticed the shutdown. It then answers that the stream is offline.
	waittest.Until(t, "the stream is offline", func() bool {
		_, err := f.openOn(conn, f.name, options{Group: "g"})
		return strings.Contains(wantTransient(t, err), "offline")
	})
	if got := wantTransient(t, f.publish(conn, servicetest.Message(f.name, "1"))[0]); !strings.Contains(got, "did not answer") {
		t.Errorf("got %q, want a message that the server did not answer", got)
	}
}

func TestAutoCreateReplicatesWhereTheClusterAllowsIt(t *testing.T) {
	t.Parallel()
	for servers, want := range map[int]int{2: 1, 3: 3} {
		t.Run(strconv.Itoa(servers), func(t *testing.T) {
			t.Parallel()
			f := fixtureAt(t, natsbroker.StartCluster(t, servers)[0].URL)
			f.createInCluster(jetstream.StreamConfig{Name: "all-have-joined", Replicas: servers})
			f.settings.AutoCreate = true
			conn := f.connect()
			waittest.Until(t, "a confirmed publish", func() bool { return f.publish(conn, servicetest.Message(f.name, "1"))[0] == nil })
			if got := f.stream().CachedInfo().Config.Replicas; got != want {
				t.Errorf("got %d replicas, want %d", got, want)
			}
			if want == 1 {
				f.awaitLog("WARN", "one replica")
			}
		})
	}
}

func TestServiceStartsJustAfterTheLeaderOfItsStreamIsKilled(t *testing.T) {
	t.Parallel()
	servers := natsbroker.StartCluster(t, 3)
	f := fixtureAt(t, servers[0].URL)
	f.createInCluster(jetstream.StreamConfig{Name: f.name, Replicas: 3})
	leader := f.stream().CachedInfo().Cluster.Leader
	var urls []string
	for i, server := range servers {
		urls = append(urls, server.URL)
		if natsbroker.ServerName(i) == leader {
			server.Process.Kill()
		}
	}
	f.settings.URL = settings.URL(strings.Join(urls, ","))
	s, e := f.service()
	s.Handle(e.Subscription(f.name, host.Options(options{Group: "g"})), servicetest.Always(nil))
	s.Start()
	s.AwaitRuns(1)
	s.Stop()
}

func TestForwardsWaitForAStreamWhoseOnlyServerIsDown(t *testing.T) {
	t.Parallel()
	servers := natsbroker.StartCluster(t, 3)
	f := fixtureAt(t, servers[0].URL)
	out, other := f.name+"-out", f.name+"-other"
	f.createInCluster(onServer(f.name, 0))
	f.createInCluster(onServer(other, 0))
	f.createInCluster(onServer(out, 2))
	s, e := f.service()
	s.Handle(e.Subscription(f.name, host.Options(options{Group: "g"})), servicetest.Always(nil), host.Forward(e.To(out)), host.MaxAttempts(1))
	healthy := host.To[[]byte](s.Host, e.To(other))
	s.Start()
	s.AwaitRuns(1)
	check(t, servers[2].Process.Stop())
	want := []string{"0", "0"} // the stream's own first message, and the forwarded one
	for i := range 20 {
		want = append(want, strconv.Itoa(i+1))
	}
	f.produce(want[2:]...)
	s.AwaitFailing(out, "")
	_, err := healthy.Publish(t.Context(), []byte("1"))
	check(t, err)
	if !s.Ready() {
		t.Error("one destination made the service unready")
	}

	check(t, servers[2].Start())
	s.AwaitRuns(20)
	s.Eventually("all messages are acked", func() bool { return f.consumerInfo().NumAckPending == 0 })
	s.Stop() // fails if a handler ran twice
	f.subscribe(out, options{Group: "g"}).expect(want...)
}

func TestLinkIsDownWhileTheClusterHasNoMajority(t *testing.T) {
	t.Parallel()
	servers := natsbroker.StartCluster(t, 2)
	f := fixtureAt(t, servers[0].URL)
	f.createInCluster(jetstream.StreamConfig{Name: f.name, Replicas: 2})
	conn := f.connect()
	var link atomic.Pointer[pluginapi.LinkState]
	conn.(pluginapi.LinkReporter).ReportLink(func(s pluginapi.LinkState) { link.Store(&s) })
	sub, err := f.openOn(conn, f.name, options{Group: "g"})
	check(t, err)
	stats := sub.Subscription.(pluginapi.StatsReporter)
	waittest.Until(t, "the backlog is known", func() bool { return stats.Stats().HasBacklog })
	servers[1].Process.Kill()
	waittest.Until(t, "the link is down", func() bool { return strings.Contains(link.Load().Reason, "has no leader") })
	waittest.Until(t, "the backlog is unknown", func() bool { return !stats.Stats().HasBacklog })
	check(t, servers[1].Start())
	waittest.Until(t, "the link is up", func() bool { return link.Load().Up })
}

// A replicated consumer holds each message back until a quorum has recorded the delivery. The status
// message that ends a byte-limited pull request is not held back, so it can overtake the messages.
func TestReplicatedConsumerDeliversEveryMessageTheFirstTime(t *testing.T) {
	t.Parallel()
	f := fixtureAt(t, natsbroker.StartCluster(t, 2)[1].URL)
	f.createInCluster(jetstream.StreamConfig{Name: f.name, Replicas: 2})
	payloads := []string{"0"}
	for i := 1; i < 100; i++ {
		payloads = append(payloads, strconv.Itoa(i)+strings.Repeat(" ", i*100))
	}
	f.produce(payloads[1:]...)
	f.subscribe(f.name, options{Group: "g", AckWait: core.Duration(time.Hour)}).expect(payloads...)
}

// SPDX-License-Identifier: Apache-2.0

package kfaketest

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/kafka"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

// The fake cluster keeps listing unresponsive brokers, as a real one does when it has lost its controller quorum.
func TestLinkIsDownOnlyWhileMostBrokersAreSilent(t *testing.T) {
	t.Parallel()
	cluster, err := kfake.NewCluster(kfake.NumBrokers(3))
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	var silent atomic.Int32 // the number of unresponsive brokers; broker 0 hangs, and broker 1 disconnects
	var pings atomic.Int32  // pings that broker 2 has received
	cluster.ControlKey(kmsg.Metadata.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		node := cluster.CurrentNode()
		if node == 2 {
			pings.Add(1)
		}
		if node == 1 && silent.Load() > 1 {
			return nil, errors.New("dead"), true
		}
		return nil, nil, node < silent.Load()
	})
	addresses := cluster.ListenAddrs()
	conn, err := servicetest.Configure(t, kafka.New(), settings.Settings{Brokers: strings.Join(addresses, ",")}, nil, nil).Connect(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	var link atomic.Pointer[pluginapi.LinkState]
	conn.(pluginapi.LinkReporter).ReportLink(func(s pluginapi.LinkState) { link.Store(&s) })
	awaitPings := func(n int32) {
		n += pings.Load()
		waittest.Until(t, "further pings", func() bool { return pings.Load() >= n })
	}
	awaitPings(2)

	silent.Store(1)
	awaitPings(2)
	if s := link.Load(); !s.Up {
		t.Errorf("one frozen broker took the link down: %s", s.Reason)
	}
	silent.Store(2)
	waittest.Until(t, "the link is down", func() bool {
		return strings.Contains(link.Load().Reason, "do not answer ("+addresses[0]+", "+addresses[1]+")")
	})
	silent.Store(0)
	waittest.Until(t, "the link is up", func() bool { return link.Load().Up })
}

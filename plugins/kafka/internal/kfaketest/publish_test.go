// SPDX-License-Identifier: Apache-2.0

package kfaketest

import (
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

func (c *cluster) denyProducerIDs() *kfake.FaultHandle {
	return c.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.InitProducerID}, Err: kerr.ClusterAuthorizationFailed, Count: -1})
}

func TestPublishingResumesInOrderOnceTheBrokerGrantsAProducerID(t *testing.T) {
	t.Parallel()
	const total = 10
	c := newCluster(t, 1)
	denial := c.denyProducerIDs()
	conn := c.connect(c.settings(), new(logtest.Log))
	r := servicetest.Publish(c.ctx, t, conn, servicetest.Message(topic, "refused"))[0]
	if r.Status != pluginapi.ReceiptRefused || r.Fault.Code != core.FaultDenied || !r.Fault.Transient || !strings.Contains(r.Fault.Message, "IdempotentWrite") {
		t.Errorf("got the status %v with %v, want a transient denial that names the permission", r.Status, r.Fault)
	}
	if confirmed := c.sendChain(conn, 1, 0, total); confirmed != 0 {
		t.Fatalf("got %d confirmations without a producer ID", confirmed)
	}

	denial.Remove()
	if confirmed := c.sendChain(conn, 2, 0, total); confirmed != total {
		t.Fatalf("got %d confirmations, want %d", confirmed, total)
	}
	m := c.join()
	for n := range total {
		m.expect(strconv.Itoa(n))
	}
}

func TestLargeMessagesResumeOnceTheBrokerGrantsTheirClientAProducerID(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	conn := c.connect(c.settings(), new(logtest.Log))
	publish := func(size int) *core.Fault {
		return servicetest.Publish(c.ctx, t, conn, servicetest.Message(topic, strings.Repeat("x", size)))[0].Fault
	}
	if f := publish(1); f != nil {
		t.Fatal(f)
	}
	denial := c.denyProducerIDs()
	if f := publish(2 << 20); f == nil || !f.Transient {
		t.Errorf("got %v without a producer ID, want a transient fault", f)
	}
	denial.Remove()
	if f := publish(2 << 20); f != nil {
		t.Error(f)
	}
}

// eventHubsSettings returns the settings that the manual recommends for Azure Event Hubs, without the login.
func (c *cluster) eventHubsSettings() settings.Settings {
	s := c.settings()
	s.Compression, s.MaxMessageSize = "none", 1_000_000
	s.CommitInterval = core.Duration(500 * time.Millisecond)
	return s
}

func TestRequestsForSeveralPartitionsFitTheLimitOfEventHubs(t *testing.T) {
	t.Parallel()
	const requestLimit = 1_046_528
	total := 5000
	if testing.Short() {
		total = 500
	}
	c := newCluster(t, 4)
	c.ControlKey(kmsg.Produce.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		size := len(kmsg.NewRequestFormatter(kmsg.FormatterClientID("longshore")).AppendRequest(nil, r, 0))
		if size <= requestLimit {
			return nil, nil, false
		}
		t.Errorf("got a request of %d bytes", size)
		return nil, errors.New("the request is too large"), true // closes the connection
	})
	payload := make([]byte, 10_000)
	var messages []pluginapi.Outgoing
	for n := range total {
		m := servicetest.Message(topic, "", "partition-key", strconv.Itoa(n))
		m.Message.Payload = payload
		messages = append(messages, m)
	}
	for _, r := range servicetest.Publish(c.ctx, t, c.connect(c.eventHubsSettings(), new(logtest.Log)), messages...) {
		if r.Status != pluginapi.ReceiptConfirmed {
			t.Fatal(r.Fault)
		}
	}
	if got := c.stored(); got != int64(total) {
		t.Errorf("got %d records, want %d", got, total)
	}
}

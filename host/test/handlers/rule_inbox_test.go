// SPDX-License-Identifier: Apache-2.0

package handlers_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

func TestInboxIsRefusedWhereItCannotWork(t *testing.T) {
	batch := func(s *host.Subscription, rules ...host.Rule) {
		host.HandleBatch(s, 10, time.Second, func(context.Context, []*host.Message[[]byte]) []error { return nil }, rules...)
	}
	for want, register := range map[string]func(*host.Endpoint){
		"needs a PostgreSQL journal":  func(e *host.Endpoint) { host.Handle(e.Subscription("a"), rig.Acks, host.Inbox()) },
		"InboxID has no function":     func(e *host.Endpoint) { host.Handle(e.Subscription("a"), rig.Acks, host.Inbox(host.InboxID(nil))) },
		"invalid InboxRetention":      func(e *host.Endpoint) { host.Handle(e.Subscription("a"), rig.Acks, host.Inbox(host.InboxRetention(0))) },
		"invalid InboxIsolation":      func(e *host.Endpoint) { batch(e.Subscription("a"), host.Inbox(host.InboxIsolation("snapshot"))) },
		"cannot be used with batches": func(e *host.Endpoint) { batch(e.Subscription("a"), host.Inbox(), host.ByKey(), host.KeepOrder()) },
	} {
		s := rig.NewService(t)
		register(rig.Attach(s.Host, "in", rig.NewQueues()))
		if err := rig.StartError(t, s); !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package compat_test

import (
	"path/filepath"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
)

// The inbox detects a duplicate by inserting a record (mark) for the message, so reads and writes share a format.
// This test therefore also shows that an earlier release recognizes the marks that today's code writes.
func TestInboxMarksStillSkipTheirMessages(t *testing.T) {
	server := postgres.New(t, "fsync=off")
	each(t, "releases/*/inbox.sql", func(t *testing.T, path string) {
		checkInbox(t, server, filepath.Dir(path))
	})
}

// handleWithInboxes adds a subscription for each kind of inbox mark.
func (s *shop) handleWithInboxes() {
	handle := func(name string, rules ...host.Rule) {
		host.Handle(s.bus.Subscription(name), s.handle, append(rules, host.MaxAttempts(1), host.StoreDeadLetters())...)
	}
	retention := host.InboxRetention(century)
	orderID := host.InboxID(func(m core.Message) string { return m.Headers.Value("order") })
	handle("id", host.Inbox(retention))
	handle("inbox-id", host.Inbox(retention, orderID))
	handle("event", host.Inbox(retention))
	handle("transport", host.Inbox(retention))
	handle("gave-up", host.Inbox(retention), host.Workers(2), host.ByKey(), host.KeepOrder())
}

// deliverMarked delivers the messages that the recorded inbox has marks for. They must be the broker's
// first messages, in this order, because their sequence numbers are their transport identities.
func (s *shop) deliverMarked() {
	s.deliver("transport", sample("no ID"))
	s.deliver("gave-up", sample("refused").With("partition-key", "carol"))
	s.deliver("event", sampleEvent("event without a message ID", "1"))
	s.deliver("event", sampleEvent("event", "2").With(core.IDHeader, "message 1"))
	s.deliver("id", sample("payment").With(core.IDHeader, "message 2"))
	s.deliver("inbox-id", sample("order").With("order", "7").With(core.IDHeader, "message 3"))
}

func checkInbox(t *testing.T, server *postgres.Server, release string) {
	j := openPostgres(t, postgres.Pool(t, restore(t, server, filepath.Join(release, "inbox.sql"))))
	s := newShop(t, j, j.Admin())
	s.handleWithInboxes()
	hosttest.Start(t, s.host)

	s.deliverMarked()
	for _, group := range []string{"transport", "carol", "event", "id", "inbox-id"} {
		s.wantCalls(group)
	}
	if letters := s.deadLetters(); len(letters) == 0 || string(letters[0].Message.Payload) != "refused" {
		t.Errorf("got the dead letters %v, want the refused message", letters)
	}

	// These duplicates share only their ID with the original messages.
	s.deliver("id", sample("duplicate").With(core.IDHeader, "message 2"))
	s.deliver("inbox-id", sample("duplicate").With("order", "7").With(core.IDHeader, "message 4"))
	s.deliver("event", sampleEvent("duplicate", "3").With(core.IDHeader, "message 1"))

	// These messages are new, although they have the same payloads.
	s.deliver("transport", sample("no ID"))
	s.wantCalls("transport", "no ID, attempt 1")
	s.deliver("gave-up", sample("refused").With("partition-key", "carol"))
	s.wantCalls("carol", "refused, attempt 1")
	s.deliver("event", sampleEvent("event", "4").With(core.IDHeader, "message 5"))
	s.wantCalls("event", "event, attempt 1")
	s.deliver("id", sample("payment").With(core.IDHeader, "message 6"))
	s.wantCalls("id", "payment, attempt 1")
	s.deliver("inbox-id", sample("order").With("order", "8").With(core.IDHeader, "message 3"))
	s.wantCalls("inbox-id", "order, attempt 1")

	// This event has the source and id of a marked event, but different data, so it is not a duplicate.
	s.deliver("event", sampleEvent("other data", "2").With(core.IDHeader, "message 7"))
	s.wantCalls("event", "event, attempt 1", "other data, attempt 1")

	if filepath.Base(release) != "0885b0ed" { // that release did not include an event's data in its inbox mark, so its marks no longer match
		s.deliver("event", resentEvent("second send"))
		s.wantCalls("event", "event, attempt 1", "other data, attempt 1")
	}
}

// resentEvent returns an event that only its stored event mark can identify. It is not part of
// [shop.deliverMarked], which would write that mark again in today's format.
func resentEvent(messageID string) hosttest.Message {
	return sampleEvent("resent", "5").With("ce_subject", "till 1").With(core.IDHeader, messageID)
}

func sampleEvent(data, id string) hosttest.Message {
	return sample(data).With("ce_specversion", "1.0").With("ce_type", "sale").With("ce_source", "/till").With("ce_id", id)
}

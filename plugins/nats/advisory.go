// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"cmp"
	"encoding/json"
	"strconv"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"
)

// advisoryPrefix starts the subjects of advisories in every domain.
const advisoryPrefix = "$JS.EVENT.ADVISORY."

// advisory is an event that JetStream publishes about a stream or consumer.
type advisory struct {
	Domain   string `json:"domain"`
	Stream   string `json:"stream"`
	Consumer string `json:"consumer"` // empty if the event concerns the stream
	Sequence uint64 `json:"stream_seq"`
	Reason   string `json:"reason"`
}

// parseAdvisory decodes m. It reports false for an advisory from another domain, whose streams may
// have the same names.
func (s *session) parseAdvisory(m *nats.Msg) (a advisory, ok bool) {
	if json.Unmarshal(m.Data, &a) != nil {
		return a, false
	}
	domain := cmp.Or(s.settings.Domain, s.conn.ConnectedDomain())
	unknown := domain == "" || s.settings.APIPrefix != ""
	return a, unknown || a.Domain == domain
}

// deletions notifies readers when their stream or consumer is deleted. All readers share one NATS subscription for
// this, because a server can limit the number of subscriptions.
type deletions struct {
	subscribe sync.Once
	err       error    // the error from subscribing to the advisories
	readers   sync.Map // the set of readers to notify, with keys of type *reader
}

// watch registers r to be notified if its stream or consumer is deleted, until stop is called.
func (d *deletions) watch(r *reader) (stop func(), err error) {
	s := r.session
	d.subscribe.Do(func() {
		_, d.err = s.conn.Subscribe(advisoryPrefix+"*.DELETED.>", func(m *nats.Msg) {
			if a, ok := s.parseAdvisory(m); ok {
				d.notify(a)
			}
		})
	})
	if d.err != nil {
		return nil, d.err
	}
	d.readers.Store(r, nil)
	return func() { d.readers.Delete(r) }, nil
}

func (d *deletions) notify(deleted advisory) {
	for key := range d.readers.Range {
		r := key.(*reader)
		if deleted.Stream == r.origin.stream && (deleted.Consumer == "" || deleted.Consumer == r.origin.name) {
			r.origin.closed.Store(true)
			r.sub.Fail(r.deleted())
		}
	}
}

// watchAdvisories reports each unacked message that the server stops redelivering. It also ends Read
// if the consumer or stream is deleted, because a late ack could otherwise remove an unrelated
// message from a recreated stream.
func (r *reader) watchAdvisories() (stop func(), err error) {
	stopDeletions, err := r.session.deletions.watch(r)
	if err != nil {
		return nil, err
	}
	// The consumer's replicas form a queue group, so that only one of them counts a loss. Its name
	// differs from that of another domain's consumer.
	group := "longshore-" + strconv.FormatInt(r.origin.created.UnixNano(), 10)
	sub, err := r.session.conn.QueueSubscribe(advisoryPrefix+"CONSUMER.*."+r.origin.stream+"."+r.origin.name, group, r.handleAdvisory)
	if err != nil {
		stopDeletions()
		return nil, err
	}
	return func() {
		unsubscribe(sub)
		stopDeletions()
	}, nil
}

func (r *reader) handleAdvisory(m *nats.Msg) {
	event := firstToken(strings.TrimPrefix(m.Subject, advisoryPrefix+"CONSUMER."))
	if event == "MSG_NAKED" {
		return // every retry causes this advisory, so do not spend time decoding it
	}
	switch a, ok := r.session.parseAdvisory(m); {
	case !ok:
	case event == "MAX_DELIVERIES":
		r.reportLoss(a.Sequence, "the consumer's max_deliver was reached")
	case event == "MSG_TERMINATED" && a.Reason != "": // an empty reason means that the host rejected the message, and logged that
		r.reportLoss(a.Sequence, a.Reason)
	}
}

func (r *reader) reportLoss(sequence uint64, reason string) {
	r.session.lost.Add(1)
	r.session.log.Error("the server will not redeliver an unacked message",
		"stream", r.origin.stream, "consumer", r.origin.name, "sequence", sequence, "reason", reason)
}

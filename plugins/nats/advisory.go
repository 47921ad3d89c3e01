// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"cmp"
	"encoding/json"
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

// deletions notifies readers when their stream is deleted. All readers share one NATS subscription for
// this, because a server can limit the number of subscriptions.
type deletions struct {
	subscribe sync.Once
	err       error    // the error from subscribing to the advisories
	readers   sync.Map // the set of readers to notify, with keys of type *reader
}

// watch registers r to be notified if its stream is deleted, until stop is called.
func (d *deletions) watch(r *reader) (stop func(), err error) {
	s := r.session
	d.subscribe.Do(func() {
		_, d.err = s.conn.Subscribe(advisoryPrefix+"STREAM.DELETED.*", func(m *nats.Msg) {
			if a, ok := s.parseAdvisory(m); ok {
				d.notify(a.Stream)
			}
		})
	})
	if d.err != nil {
		return nil, d.err
	}
	d.readers.Store(r, nil)
	return func() { d.readers.Delete(r) }, nil
}

func (d *deletions) notify(stream string) {
	for key := range d.readers.Range {
		if r := key.(*reader); r.origin.stream == stream {
			r.failAsDeleted()
		}
	}
}

// watchAdvisories logs each unacked message that the server stops redelivering. It also ends Read
// if the consumer or stream is deleted, because a late ack could otherwise remove an unrelated
// message from a recreated stream.
func (r *reader) watchAdvisories() (stop func(), err error) {
	stopDeletions, err := r.session.deletions.watch(r)
	if err != nil {
		return nil, err
	}
	sub, err := r.session.conn.Subscribe(advisoryPrefix+"CONSUMER.*."+r.origin.stream+"."+r.origin.name, r.handleAdvisory)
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
	case event == "DELETED":
		r.failAsDeleted()
	case event == "MAX_DELIVERIES":
		r.logLoss(a.Sequence, "the consumer's max_deliver was reached")
	case event == "MSG_TERMINATED" && a.Reason != "": // an empty reason means that the host rejected the message, and logged that
		r.logLoss(a.Sequence, a.Reason)
	}
}

func (r *reader) failAsDeleted() {
	r.origin.closed.Store(true)
	r.sub.Fail(r.deleted())
}

func (r *reader) logLoss(sequence uint64, reason string) {
	r.session.log.Error("the server will not redeliver an unacked message",
		"stream", r.origin.stream, "consumer", r.origin.name, "sequence", sequence, "reason", reason)
}

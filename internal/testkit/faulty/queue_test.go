// SPDX-License-Identifier: Apache-2.0

package faulty_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/rpc"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/plugin/conform"
	"github.com/longshore-go/longshore/internal/testkit/faulty/queuebroker"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

// queueSubject starts a broker, and returns a conformance subject for its plugin with the given defect.
func queueSubject(t *testing.T, defect, lease string) conform.Subject {
	t.Helper()
	broker, server := new(queuebroker.Broker), rpc.NewServer()
	if err := server.Register(broker); err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go server.ServeConn(conn)
		}
	}()
	create := func(maxSize int) func(context.Context, conform.Place) error {
		return func(_ context.Context, at conform.Place) error {
			broker.Create(at.Name, maxSize)
			return nil
		}
	}
	address := listener.Addr().String()
	return conform.Subject{
		Path:     programtest.Path(t, "github.com/longshore-go/longshore/internal/testkit/faulty/longshore-transport-queue"),
		Settings: map[string]any{"address": address, "lease": cmp.Or(lease, "1m"), "defect": defect},
		Broker:   address, Create: create(0), Refuse: create(2 << 10),
		Quiet: 100 * time.Millisecond, Late: time.Minute,
	}
}

func TestBrokerFailuresExposePlantedBugs(t *testing.T) {
	t.Parallel()
	var runs sync.WaitGroup // t.Parallel would run too few at once, since the cases mostly wait
	for _, tt := range []struct {
		id, defect, lease string
		countLag          string
		want              conform.Status
		text              string
	}{
		{id: "publish/broker-down", want: conform.Passed},
		{id: "publish/broker-down", defect: "confirms-failed-send", want: conform.Failed, text: "could not reach the broker"},
		{id: "publish/broker-down", defect: "outage-is-internal", want: conform.Failed, text: "dead-letter it"},
		{id: "publish/partial-batch", want: conform.Passed},
		{id: "publish/partial-batch", defect: "ignores-failed-entries", want: conform.Failed, text: "5 of 10 messages did not arrive"},
		{id: "publish/missing", want: conform.Passed},
		{id: "publish/missing", defect: "missing-is-invalid", want: conform.Failed, text: "dead-letter it"},
		{id: "publish/missing", defect: "confirms-failed-send", want: conform.Failed, text: "does not exist"},
		{id: "publish/find-destination", want: conform.Passed},
		{id: "publish/find-destination", defect: "finds-everything", want: conform.Failed, text: "want NOT_FOUND"},
		{id: "setup/find-source", want: conform.Passed},
		{id: "setup/find-source", defect: "finds-everything", want: conform.Failed, text: "no such queue"},
		{id: "publish/abort", want: conform.Passed},
		{id: "publish/abort", defect: "aborts-without-reset", want: conform.Failed, text: "after AbortPublishes had returned"},
		{id: "publish/denied", want: conform.NotRun, text: "--deny"},
		{id: "stats/backlog", lease: "2s", want: conform.Passed},
		{id: "stats/backlog", lease: "2s", countLag: "1m", want: conform.Passed},
		{id: "stats/backlog", defect: "counts-in-future", countLag: "-1h", want: conform.Failed, text: "in the future"},
		{id: "stats/backlog", defect: "backlog-omits-unread", want: conform.Failed, text: "omits an unread"},
		{id: "stats/backlog", defect: "backlog-omits-unread", countLag: "6s", want: conform.Failed, text: "omits an unread"},
		{id: "stats/backlog", defect: "backlog-omits-unacked", want: conform.Failed, text: "omits an unacked"},
		{id: "stats/backlog", defect: "backlog-omits-dead-consumer", want: conform.Failed, text: "omits a dead consumer's"},
		{id: "stats/backlog", defect: "backlog-omits-retries", lease: "2s", want: conform.Failed, text: "omits a waiting retry"},
		{id: "stats/backlog", defect: "backlog-omits-delayed", lease: "2s", want: conform.Failed, text: "omits a delayed"},
		{id: "order/disconnect", lease: "8s", want: conform.Passed},
		{id: "order/disconnect", defect: "ignores-failed-acks", lease: "8s", want: conform.Failed, text: "[0 1 2 3 4 5 6 7 1"},
		{id: "order/restart", want: conform.Passed},
		{id: "order/restart", defect: "keeps-leases", lease: "3s", want: conform.NotRun, text: "hand them back"},
		{id: "order/second-consumer", want: conform.NotApplicable},
		{id: "order/second-consumer", defect: "claims-key-order", want: conform.Failed, text: "before its oldest"},
		{id: "queue/list", want: conform.Passed},
		{id: "queue/list", defect: "listing-leases", want: conform.Failed, text: "has only been listed"},
		{id: "queue/list", defect: "ignores-before", want: conform.Failed, text: "from its end"},
		{id: "queue/list", defect: "listing-cuts-payloads", want: conform.Failed, text: "changed payload"},
		{id: "queue/list", defect: "listing-drops-headers", want: conform.Failed, text: "with the headers []"},
		{id: "queue/list", defect: "listing-invents-publish-time", want: conform.Failed, text: "published_at"},
		{id: "queue/run-now", want: conform.Passed},
		{id: "queue/run-now", defect: "listing-drops-retry-headers", want: conform.Failed, text: "with the headers []"},
		{id: "queue/run-now", defect: "stores-no-errors", want: conform.Passed},
		{id: "queue/run-now", defect: "cuts-errors", want: conform.Failed, text: "(512 bytes)"},
		{id: "queue/run-now", defect: "empty-error-replaces", want: conform.Failed, text: "after a requeue without an error"},
		{id: "queue/run-now", defect: "delivers-no-error", want: conform.Failed, text: "was delivered with the last_error"},
		{id: "queue/delete", want: conform.Passed},
		{id: "queue/delete", defect: "listing-omits-due", want: conform.Failed, text: "is due at"},
		{id: "queue/delete", defect: "deletes-leased", want: conform.Failed, text: "while it was leased"},
	} {
		runs.Go(func() {
			t.Run(tt.id+"/"+cmp.Or(tt.defect, "correct"), func(t *testing.T) {
				s := queueSubject(t, tt.defect, tt.lease)
				settings := s.Settings.(map[string]any)
				settings["count_lag"] = cmp.Or(tt.countLag, "0s")
				settings["delays"] = tt.id == "stats/backlog" || tt.id == "queue/run-now"
				if tt.defect == "ignores-failed-entries" {
					s.Wait = 10 * time.Second // the case can detect the lost message only by timing out
				}
				if tt.defect == "aborts-without-reset" {
					s.Quiet = 2 * time.Second // the plugin must write its batch in this time
				}
				if tt.defect == "claims-key-order" {
					s.Quiet = time.Minute // the second consumer must get a delivery in this time
				}
				r := run(t, s, func() {}, tt.id)[0]
				if text := fmt.Sprint(r.Reason, r.Faults); r.Status != tt.want || !strings.Contains(text, tt.text) {
					t.Errorf("got %v with %s, want %v with %q", r.Status, text, tt.want, tt.text)
				}
			})
		})
	}
	runs.Wait()
}

func TestRefuseHookWithoutEffectProvesNothing(t *testing.T) {
	t.Parallel()
	s := queueSubject(t, "ignores-failed-entries", "")
	s.Refuse = s.Create
	if r := run(t, s, func() {}, "publish/partial-batch")[0]; r.Status != conform.NotRun || r.Risk == "" {
		t.Errorf("got %v with the risk %q, want an unproved case with a risk", r.Status, r.Risk)
	}
}

func TestBrokerAddressMustBeTheOneThatThePluginUses(t *testing.T) {
	t.Parallel()
	unused := queueSubject(t, "", "").Broker
	for _, tt := range []struct{ broker, otherSetting, want string }{
		{"tcp://" + unused, "", "not a host and port"},
		{unused, "", "do not contain this address"},
		{unused, unused, "without the suite's proxy"},
	} {
		s := queueSubject(t, tt.otherSetting, "")
		s.Broker = tt.broker
		_, err := conform.Run(t.Context(), s, conform.Options{Only: func(id string) bool { return id == "publish/broker-down" }})
		if mistake, ok := errors.AsType[*conform.SubjectError](err); !ok || !strings.Contains(mistake.Reason, tt.want) {
			t.Errorf("got %v, want a SubjectError with %q", err, tt.want)
		}
	}
}

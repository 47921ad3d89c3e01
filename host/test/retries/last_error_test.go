// SPDX-License-Identifier: Apache-2.0

package retries_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/pluginapi"
)

// nackingQueues returns a transport whose default route is a nack.
func nackingQueues() *rig.Queues {
	q := rig.Counting()
	q.Source.Requeue = core.RequeueDelayed
	return q
}

// recordNacks returns a function that waits a minute, and then lists the error text of each requeue.
func recordNacks(q *rig.Queues) func() []string {
	var texts []string
	q.Settled = func(_ core.Message, v pluginapi.Verdict) {
		if v.Kind == core.VerdictRequeue {
			texts = append(texts, v.LastError)
		}
	}
	return func() []string {
		time.Sleep(time.Minute)
		q.Mu.Lock()
		defer q.Mu.Unlock()
		return texts
	}
}

func TestNackHasTheHandlersError(t *testing.T) {
	for name, c := range map[string]struct {
		err  error
		want string
	}{
		"an error":                 {errors.New("no\nstock"), "no\nstock"},
		"invalid UTF-8 and NUL":    {errors.New("a\xff\x00b"), "a\uFFFD\x00b"},
		"larger than a frame":      {errors.New(strings.Repeat("失", 1<<16)), strings.Repeat("失", core.MaxReasonBytes/3)},
		"a retry without an error": {host.Retry(nil), "the handler's result was retry-after"}, // the backoff adds a delay
		"a snooze over its limit":  {host.Snooze(time.Second, nil), ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := nackingQueues()
				nacks := recordNacks(q)
				q.Put("orders", "a")
				s := rig.NewService(t)
				host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
					if m.Attempt() > 1 {
						return nil
					}
					return c.err
				}, host.MaxAttempts(3), host.SnoozeLimit(2, time.Hour))
				s.Serve(t)
				if diff := cmp.Diff(nacks(), []string{c.want}); diff != "" {
					t.Errorf("the errors of the nacks (-got +want):\n%s", diff)
				}
				s.ShutDown(t)
			})
		})
	}
}

func TestNacksOfOneBatchKeepTheirOwnErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := nackingQueues()
		nacks := recordNacks(q)
		q.Put("orders", "a", "b", "c")
		s := rig.NewService(t)
		fail := func(_ context.Context, ms []*host.Message[[]byte]) []error {
			errs := make([]error, len(ms))
			for i, m := range ms {
				if m.Attempt() == 1 {
					errs[i] = host.Retry(errors.New(string(m.Value)))
				}
			}
			return errs
		}
		host.HandleBatch(rig.Attach(s.Host, "in", q).Subscription("orders"), 3, time.Second, fail, host.MaxAttempts(3))
		s.Serve(t)
		if diff := cmp.Diff(nacks(), []string{"a", "b", "c"}); diff != "" {
			t.Errorf("the errors of the nacks (-got +want):\n%s", diff)
		}
		s.ShutDown(t)
	})
}

// SPDX-License-Identifier: Apache-2.0

package sqs

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
)

const (
	pollAction   = "ReceiveMessage"
	deleteAction = "DeleteMessageBatch"
	hideAction   = "ChangeMessageVisibilityBatch"
)

var oneRequest = pluginapi.Room{Messages: 10, Bytes: 1 << 20}

func (s *stub) subscribe(name string, lease time.Duration) pluginapi.Subscription {
	sub, err := s.connect().Subscribe(s.Context(), registration(s, name, lease))
	check(s, err)
	s.Cleanup(func() { sub.Close(context.Background()) })
	return sub
}

func (s *stub) receive(sub pluginapi.Subscription) []pluginapi.Delivery {
	ctx, cancel := context.WithTimeout(s.Context(), waittest.Timeout)
	defer cancel()
	batch, err := sub.Receive(ctx, oneRequest)
	check(s, err)
	return batch.Deliveries
}

// settle receives six messages, "a" to "f", and applies verdicts. Each verdict's Handle is a message's index.
func (s *stub) settle(verdicts ...pluginapi.Verdict) []pluginapi.Result {
	sub := s.subscribe("q", time.Hour)
	s.offer(strings.Split("abcdef", "")...)
	deliveries := s.receive(sub)
	for i, v := range verdicts {
		verdicts[i].Handle = deliveries[v.Handle.(int)].Handle
	}
	return sub.Settle(s.Context(), verdicts)
}

// changes lists the entries' receipt handles, each with its visibility timeout if it has one.
func (c call) changes() (all []string) {
	for _, e := range c.Entries {
		if e.VisibilityTimeout != nil {
			e.ReceiptHandle += fmt.Sprint(" ", *e.VisibilityTimeout)
		}
		all = append(all, e.ReceiptHandle)
	}
	return all
}

// serve starts a host that acks the messages of the queue q.
func (s *stub) serve() *servicetest.Service {
	service := servicetest.New(s.T)
	service.Handle(service.Endpoint("aws", host.Plugin{InProcess: New()}, s.settings).Subscription("q"), servicetest.Always(nil), host.Workers(64))
	service.Start()
	s.Cleanup(service.Stop)
	return service
}

func TestIdleSubscriptionKeepsOneLongPoll(t *testing.T) {
	t.Parallel()
	s := newStub(t)
	service := s.serve()
	s.offer()
	if c := s.await(pollAction, 2); c.WaitTimeSeconds != 20 || c.MaxNumberOfMessages != 10 || c.VisibilityTimeout != 30 {
		t.Errorf("got %+v, want a wait of 20 s for 10 messages with a timeout of 30 s", c)
	}
	service.Stop()
	var got []string
	for _, c := range s.calls {
		got = append(got, c.action)
	}
	servicetest.Expect(t, "requests", got, "GetQueueUrl", "GetQueueUrl", "GetQueueAttributes", deleteAction, hideAction, pollAction, pollAction)
}

func TestBacklogIsReadOnceAMinuteAndDatedBackByItsLag(t *testing.T) {
	s := newStub(t)
	s.always("GetQueueAttributes", object{"Attributes": object{
		"ApproximateNumberOfMessages": "7", "ApproximateNumberOfMessagesNotVisible": "2", "ApproximateNumberOfMessagesDelayed": "1",
	}})
	cfg, err := loadConfig(t.Context(), &s.settings)
	check(t, err)
	r := reader{session: &session{client: newClient(cfg)}, queue: address{name: "q"}}
	for _, step := range []struct {
		after    time.Duration
		requests int
	}{{0, 1}, {30 * time.Second, 1}, {30 * time.Second, 2}} {
		r.state.readAt = r.state.readAt.Add(-step.after)
		got, err := r.backlog(t.Context())
		check(t, err)
		want := pluginapi.Stats{Backlog: 9, BacklogUnacked: 2, Delayed: 1, CountedAt: r.state.readAt.Add(-time.Minute)}
		if requests := len(s.seen("GetQueueAttributes")); got != want || requests != step.requests {
			t.Errorf("got %+v after %d requests, want %+v after %d", got, requests, want, step.requests)
		}
	}
}

func TestPrefetchCoversOneSecondOfWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for interval, want := range map[time.Duration]int{time.Millisecond: 10, 300 * time.Millisecond: 3, time.Minute: 0} {
			var p pace
			for range 25 {
				p.add()
				time.Sleep(interval)
			}
			if got := p.lastSecond(); got != want {
				t.Errorf("one message every %v: got %d, want %d", interval, got, want)
			}
		}
	})
}

func TestPauseDoesNotCloseAPoll(t *testing.T) {
	s := newStub(t)
	sub := s.subscribe("q", time.Hour)
	s.on(pollAction, func(c call) any {
		sub.(pluginapi.Pauser).SetPaused(true)
		return s.succeed(c)
	})
	s.offer("a")
	servicetest.Expect(t, "deliveries", servicetest.Texts(s.receive(sub)), "q a")
}

func TestVerdictsShareRequests(t *testing.T) {
	s := newStub(t)
	s.settle(
		pluginapi.Verdict{Handle: 0, Kind: core.VerdictExtend, Hold: time.Minute},
		pluginapi.Verdict{Handle: 0, Kind: core.VerdictAck},
		pluginapi.Verdict{Handle: 1, Kind: core.VerdictRequeue},
		pluginapi.Verdict{Handle: 2, Kind: core.VerdictRequeue, Delay: 1100 * time.Millisecond},
		pluginapi.Verdict{Handle: 3, Kind: core.VerdictExtend, Hold: time.Minute},
		pluginapi.Verdict{Handle: 4, Kind: core.VerdictAck},
	)
	servicetest.Expect(t, "deleted", s.await(deleteAction, 1).changes(), "a", "e")
	servicetest.Expect(t, "hidden", s.await(hideAction, 1).changes(), "b 0", "c 2", "d 60")
}

func TestRequeueEndsWithinTwelveHoursOfTheReceive(t *testing.T) {
	s := newStub(t)
	s.settle(pluginapi.Verdict{Handle: 0, Kind: core.VerdictRequeue, Delay: 12*time.Hour - 1})
	if got := *s.await(hideAction, 1).Entries[0].VisibilityTimeout; got >= 43_200 || got < 42_000 {
		t.Errorf("got %d s, want just under 43,200", got)
	}
}

func TestExtensionOfAnExpiredLeaseIsStale(t *testing.T) {
	for code, want := range map[string]pluginapi.ResultStatus{
		"AWS.SimpleQueueService.MessageNotInflight": pluginapi.ResultStale,
		"ReceiptHandleIsInvalid":                    pluginapi.ResultStale,
		"InvalidParameterValue":                     pluginapi.ResultStale,
		"InternalError":                             pluginapi.ResultFailed,
	} {
		s := newStub(t)
		s.on(hideAction, failEntries(map[string]string{"a": code}))
		if got := s.settle(pluginapi.Verdict{Handle: 0, Kind: core.VerdictExtend, Hold: time.Minute})[0]; got.Status != want {
			t.Errorf("%s: got %v, want %v", code, got, want)
		}
	}
}

func TestFailedEntryOfADeleteIsSentAgain(t *testing.T) {
	s := newStub(t)
	s.on(deleteAction, failEntries(map[string]string{"a": "InternalError"}))
	s.settle(pluginapi.Verdict{Handle: 0, Kind: core.VerdictAck}, pluginapi.Verdict{Handle: 1, Kind: core.VerdictAck})
	servicetest.Expect(t, "second request", s.await(deleteAction, 2).changes(), "a")
}

func TestLaterMessageOfAGroupIsDeletedOnlyAfterTheEarlierOne(t *testing.T) {
	s := newStub(t)
	sub := s.subscribe("q.fifo", time.Hour)
	s.on(deleteAction, func(c call) any {
		s.on(deleteAction, nil)
		return failEntries(map[string]string{"a": "InternalError"})(c)
	})
	group := object{"MessageGroupId": "k"}
	s.messages <- []object{{"MessageId": "a", "ReceiptHandle": "a", "Attributes": group}, {"MessageId": "b", "ReceiptHandle": "b", "Attributes": group}}
	deliveries := s.receive(sub)
	sub.Settle(t.Context(), []pluginapi.Verdict{{Handle: deliveries[0].Handle, Kind: core.VerdictAck}, {Handle: deliveries[1].Handle, Kind: core.VerdictAck}})
	for i, want := range []string{"a", "a", "b"} {
		servicetest.Expect(t, "deleted", s.await(deleteAction, i+1).changes(), want)
	}
}

// While "a" is being deleted, another replica may receive it. If "b" were then deleted, "a" would run last.
func TestSlowDeleteKeepsTheRestOfItsGroupIfTheirLeasesEnd(t *testing.T) {
	t.Parallel()
	const lease = 5 * time.Second
	for name, extended := range map[string]bool{"lease ends": false, "lease is extended": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newStub(t)
			group := object{"MessageGroupId": "k"}
			s.messages <- []object{{"MessageId": "a", "ReceiptHandle": "a", "Attributes": group}, {"MessageId": "b", "ReceiptHandle": "b", "Attributes": group}}
			sub := s.subscribe("q.fifo", lease)
			deliveries := s.receive(sub)
			s.on(deleteAction, func(c call) any {
				s.on(deleteAction, nil)
				time.Sleep(lease)
				return s.succeed(c)
			})
			settleBoth := func(kind core.VerdictKind, hold time.Duration) {
				sub.Settle(t.Context(), []pluginapi.Verdict{
					{Handle: deliveries[0].Handle, Kind: kind, Hold: hold}, {Handle: deliveries[1].Handle, Kind: kind, Hold: hold},
				})
			}
			want := []string{"a"}
			if extended {
				settleBoth(core.VerdictExtend, time.Minute)
				want = append(want, "b")
			}
			settleBoth(core.VerdictAck, 0)
			check(t, sub.Close(t.Context())) // sends any acks that still wait
			var deleted []string
			for _, c := range s.seen(deleteAction) {
				deleted = append(deleted, c.changes()...)
			}
			servicetest.Expect(t, "deleted", deleted, want...)
		})
	}
}

func TestAttemptsInADeadLetterQueueLeaveOutTheReceivesOfTheFirstQueue(t *testing.T) {
	s := newStub(t)
	sub := s.subscribe("q", time.Hour)
	var got []string
	for _, m := range []struct{ id, receives, from string }{{"moved", "31", "arn"}, {"moved", "32", "arn"}, {"sent", "31", ""}} {
		s.messages <- []object{{"MessageId": m.id, "Attributes": object{"ApproximateReceiveCount": m.receives, "DeadLetterQueueSourceArn": m.from}}}
		got = append(got, fmt.Sprint(s.receive(sub)[0].Attempt))
	}
	servicetest.Expect(t, "attempts", got, "1", "2", "31")
}

func TestRejectDeletesOnlyWhatReachedTheDeadLetterQueue(t *testing.T) {
	s := newStub(t)
	s.setRedrivePolicy("5")
	s.on(sendAction, failEntries(map[string]string{"a": "KmsDisabled"}))
	results := s.settle(pluginapi.Verdict{Handle: 0, Kind: core.VerdictReject}, pluginapi.Verdict{Handle: 1, Kind: core.VerdictReject})
	servicetest.Expect(t, "deleted", s.await(deleteAction, 1).changes(), "b")
	expectError(t, results[0].Fault, "move to the dead-letter queue")
}

func TestShutdownLetsABusyPollEndBeforeItHandsMessagesBack(t *testing.T) {
	s := newStub(t)
	sub := s.subscribe("q", time.Hour)
	s.offer("a")
	s.receive(sub)
	receiving, stop := context.WithCancel(t.Context())
	defer stop()
	s.on(pollAction, func(c call) any {
		stop()
		return s.succeed(c)
	})
	sub.Receive(receiving, oneRequest)
	sub.(pluginapi.IntakeStopper).StopIntake()
	s.offer("b")
	sub.(pluginapi.Finisher).Finish(t.Context(), nil)
	servicetest.Expect(t, "hidden", s.await(hideAction, 1).changes(), "a 0", "b 0")
	if wait := s.await(pollAction, 2).WaitTimeSeconds; wait != 1 {
		t.Errorf("the second poll waits %d s, want 1", wait)
	}
}

func TestLateResponseOfAFIFOQueueIsDeliveredOnlyIfItsLeaseHolds(t *testing.T) {
	t.Parallel()
	s := newStub(t)
	s.on(pollAction, func(c call) any {
		time.Sleep(time.Second) // more than a tenth of the lease, so the plugin must renew it
		return s.succeed(c)
	})
	s.on(hideAction, failEntries(map[string]string{"expired": "MessageNotInflight"}))
	s.offer("expired", "follower")
	s.offer("held")
	servicetest.Expect(t, "deliveries", servicetest.Texts(s.receive(s.subscribe("q.fifo", 9*time.Second))), "q.fifo held")
}

// The driver assumes that nine tenths of a lease are left when it gets a delivery.
func TestSlowRenewalIsRepeatedWithALongerLease(t *testing.T) {
	t.Parallel()
	s := newStub(t)
	for _, action := range []string{pollAction, hideAction} {
		s.on(action, func(c call) any {
			time.Sleep(time.Second) // more than a tenth of the lease
			return s.succeed(c)
		})
	}
	s.offer("a")
	s.receive(s.subscribe("q.fifo", 9*time.Second))
	var renewals []string
	for _, c := range s.seen(hideAction) {
		renewals = append(renewals, c.changes()...)
	}
	servicetest.Expect(t, "renewals", renewals, "a 9", "a 18")
}

func TestResponseOlderThanItsLeaseIsNotDeliveredEvenIfAnExtensionSucceeds(t *testing.T) {
	t.Parallel()
	const lease = 6 * time.Second
	for _, late := range []string{pollAction, hideAction} {
		t.Run(late, func(t *testing.T) {
			t.Parallel()
			s := newStub(t)
			delays := map[string]time.Duration{pollAction: time.Second}
			delays[late] = lease
			for action, delay := range delays {
				s.on(action, func(c call) any {
					if len(s.seen(action)) == 1 {
						time.Sleep(delay)
					}
					return s.succeed(c)
				})
			}
			s.offer("stale")
			s.offer("fresh")
			servicetest.Expect(t, "deliveries", servicetest.Texts(s.receive(s.subscribe("q.fifo", lease))), "q.fifo fresh")
			if got := s.await(pollAction, 1).WaitTimeSeconds; got != 4 {
				t.Errorf("a poll waits for %d s, want 4", got)
			}
		})
	}
}

func TestSubscriptionDoesNotOpenWithoutPermissionToExtendLeases(t *testing.T) {
	s := newStub(t)
	s.always(hideAction, apiError{403, "AccessDenied"})
	_, err := s.connect().Subscribe(t.Context(), registration(t, "q", time.Hour))
	expectError(t, err, "sqs:ChangeMessageVisibility")
}

func TestMissingPermissionMarksTheSubscriptionAsDownUntilItIsGranted(t *testing.T) {
	t.Parallel()
	for action, permission := range map[string]string{deleteAction: "sqs:DeleteMessage", pollAction: "sqs:ReceiveMessage"} {
		s := newStub(t)
		service := s.serve()
		s.await(pollAction, 1)
		s.always(action, apiError{403, "AccessDenied"})
		s.offer("a")
		service.AwaitDown("q", permission)
		s.on(action, nil)
		service.AwaitRuns(1)
		service.Eventually("the host is ready", service.Ready)
	}
}

func TestPollAsksOnlyForTheMessagesThatFit(t *testing.T) {
	for size, want := range map[int64]int{0: 3, 1000: 10, 300_000: 4, 2 << 20: 1} {
		var r reader
		r.size.Store(size)
		if got := r.limitFor(oneRequest); got != want {
			t.Errorf("after messages of %d bytes: got a limit of %d, want %d", size, got, want)
		}
	}
}

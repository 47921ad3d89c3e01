// SPDX-License-Identifier: Apache-2.0

package sqs

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/base/syserr"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
)

const sendAction = "SendMessageBatch"

func TestErrorCodesBlameTheMessageTheDestinationOrTheEndpoint(t *testing.T) {
	t.Parallel()
	const old = "/AWS.SimpleQueueService."
	for _, tt := range []struct {
		to     string
		status int
		codes  string
		want   string
	}{
		{"q", 400, "QueueDoesNotExist QueueDoesNotExist" + old + "NonExistentQueue InvalidAddress", refused(core.FaultNotFound)},
		{"q", 403, "AccessDeniedException AccessDeniedException/AccessDenied NotAuthorized OptInRequired", refused(core.FaultDenied)},
		{"q", 400, "KmsAccessDenied/KMS.AccessDeniedException KmsDisabled/KMS.DisabledException KmsNotFound/KMS.NotFoundException", refused(core.FaultDenied)},
		{"q", 400, "KmsInvalidKeyUsage KmsInvalidState KmsOptInRequired/KMS.OptInRequired", refused(core.FaultDenied)},
		{"q", 400, "RequestThrottled ThrottlingException OverLimit KmsThrottled/KMS.ThrottlingException", refused(core.FaultExhausted)},
		{"q", 400, "InvalidMessageContents InvalidParameterValueException/InvalidParameterValue", refused(core.FaultInvalid)},
		{"q", 400, "BatchRequestTooLong" + old + "BatchRequestTooLong", refused(core.FaultTooLarge)},
		{"q", 413, "", refused(core.FaultTooLarge)},
		{"q", 400, "UnsupportedOperation NotInventedYet", refused(core.FaultUnavailable)},
		{"q", 500, "InternalFailure ServiceUnavailable", unknown},
		{"q", 403, "ExpiredToken InvalidClientTokenId InvalidSecurity UnrecognizedClientException", broken},
		{"arn:aws:sqs:af-south-1:123456789012:q", 403, "InvalidClientTokenId", refused(core.FaultUnavailable)},
		{topic, 404, "NotFound", refused(core.FaultNotFound)},
		{topic, 403, "AuthorizationError KMSAccessDenied KMSDisabled KMSInvalidState KMSNotFound KMSOptInRequired", refused(core.FaultDenied)},
		{topic, 400, "Throttled KMSThrottling", refused(core.FaultExhausted)},
		{topic, 400, "InvalidParameter ParameterValueInvalid", refused(core.FaultInvalid)},
		{topic, 500, "InternalError", unknown},
	} {
		for code := range strings.SplitSeq(tt.codes, " ") {
			s := newStub(t)
			s.always(sendAction, apiError{tt.status, code})
			s.always("PublishBatch", apiError{tt.status, code})
			servicetest.Expect(t, tt.to+" "+code, s.publish(s.connect(), tt.to, "a"), tt.want)
		}
	}
}

func TestFailedLookupNeverBlamesTheMessage(t *testing.T) {
	s := newStub(t)
	conn := s.connect()
	s.always("GetQueueUrl", apiError{400, "InvalidParameterValue"})
	servicetest.Expect(t, "receipts", s.publish(conn, "q", "a"), refused(core.FaultUnavailable))
}

func TestEachEntryOfABatchGetsItsOwnReceipt(t *testing.T) {
	s := newStub(t)
	s.on(sendAction, failEntries(map[string]string{"b": "InvalidParameterValue", "c": "InternalError", "d": ""}))
	s.always("PublishBatch", `<Successful><member><Id>0</Id></member></Successful><Failed>
		<member><Id>2</Id><Code>InternalError</Code><SenderFault>false</SenderFault></member>
		<member><Id>1</Id><Code>InvalidParameter</Code><SenderFault>true</SenderFault></member></Failed>`)
	for _, to := range []string{"q", topic} {
		servicetest.Expect(t, to, s.publish(s.connect(), to, "a", "b", "c", "d"), confirmed, refused(core.FaultInvalid), unknown, unknown)
	}
}

func TestMessageThatSpoilsItsRequestIsRefusedAlone(t *testing.T) {
	s := newStub(t)
	s.on(sendAction, func(c call) any {
		if len(c.Entries) > 1 || c.Entries[0].MessageBody == "long" {
			return apiError{400, "BatchRequestTooLong"}
		}
		return s.succeed(c)
	})
	servicetest.Expect(t, "receipts", s.publish(s.connect(), "q", "a", "long", "b"), confirmed, refused(core.FaultTooLarge), confirmed)
}

func TestRefusalAfterALostResponseIsUnknown(t *testing.T) {
	t.Parallel()
	s := newStub(t)
	s.on(sendAction, func(call) any {
		s.always(sendAction, apiError{403, "AccessDenied"})
		return hangUp{}
	})
	servicetest.Expect(t, "receipts", s.publish(s.connect(), "q", "a"), unknown)
}

func TestOnlyAnOutageOfSQSBreaksTheEndpoint(t *testing.T) {
	t.Parallel()
	s := newStub(t)
	s.always(sendAction, hangUp{})
	s.always("PublishBatch", hangUp{})
	conn := s.connect()
	servicetest.Expect(t, "topic", s.publish(conn, topic, "a"), unknown)
	servicetest.Expect(t, "queue", s.publish(conn, "q", "a"), broken)
}

func TestLaterMessagesOfAGroupAreNotSentAfterAFailure(t *testing.T) {
	s := newStub(t)
	s.on(sendAction, failEntries(map[string]string{"b": "InternalError"}))
	got := s.publish(s.connect(), "q.fifo", "a", "b", "c")
	servicetest.Expect(t, "receipts", got, confirmed, unknown, refused(core.FaultUnavailable))
	if n := len(s.seen(sendAction)); n != 2 {
		t.Errorf("got %d requests, want 2", n)
	}
}

func TestHandlersPublishesOfOneKeyKeepTheirOrderThroughAFailedEntry(t *testing.T) {
	t.Parallel()
	s := newStub(t)
	var failed atomic.Bool
	stored := make(chan string, 10)
	s.on(sendAction, func(c call) any {
		codes := make(map[string]string)
		for _, e := range c.Entries {
			if e.MessageBody == "1" && !failed.Swap(true) {
				codes["1"] = "InternalError"
			} else {
				stored <- e.MessageBody
			}
		}
		return failEntries(codes)(c)
	})
	service := servicetest.New(t)
	aws := service.Endpoint("aws", host.Plugin{InProcess: New()}, s.settings)
	out := host.To[[]byte](service.Host, aws.To("out.fifo"))
	service.Handle(aws.Subscription("in.fifo"), func(m *host.Message[[]byte]) (err error) {
		for _, payload := range []string{"0", "1", "2", "3"} {
			err = errors.Join(err, out.PublishWith(m, []byte(payload), host.WithKey("k")))
		}
		return err
	}, host.ByKey(), host.KeepOrder(), host.Publishes(out))
	service.Start()
	defer service.Stop()
	s.offer("a")
	service.AwaitRuns(1)
	var got []string
	for range 4 {
		got = append(got, waittest.Receive(t, stored))
	}
	servicetest.Expect(t, "stored", got, "0", "1", "2", "3")
}

func TestMessagesOfOneGroupGoInSeparateRequests(t *testing.T) {
	var messages []*message
	for _, group := range "aabca" {
		messages = append(messages, &message{group: string(group), dedupID: "id"})
	}
	if got := fmt.Sprint(turns(append(messages, &message{}, &message{}))); got != "[[0 2 3 5 6] [1] [4]]" {
		t.Errorf("got %s", got)
	}
}

func TestRoundsStayWithinTheLimitsOfARequest(t *testing.T) {
	sized := func(n, bytes int) []*message { return slices.Repeat([]*message{{body: strings.Repeat("x", bytes)}}, n) }
	for name, tt := range map[string]struct {
		to       address
		messages []*message
		want     []int
	}{
		"ten entries":        {address{}, sized(21, 1), []int{10, 10, 1}},
		"16 requests":        {address{}, sized(200, 1), slices.Repeat([]int{10}, 16)},
		"1 MiB to a queue":   {address{}, append(sized(2, 524_288), sized(1, 1)...), []int{2, 1}},
		"256 KiB to a topic": {address{isTopic: true}, append(sized(2, 131_072), sized(1, 1)...), []int{2, 1}},
	} {
		var got []int
		for _, batch := range nextRound(tt.messages, tt.to.requestBytes()) {
			got = append(got, len(batch))
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: got batches of %v, want %v", name, got, tt.want)
		}
	}
}

func TestDelaysAreRoundedUpToSeconds(t *testing.T) {
	s := newStub(t)
	short, longest := servicetest.Message("q", "a"), servicetest.Message("q", "b")
	short.DeliverAfter = time.Millisecond
	longest.DeliverAfter = New().Describe().Publishing.MaxDelay - 1
	servicetest.Publish(t.Context(), t, s.connect(), short, longest)
	if e := s.await(sendAction, 1).Entries; e[0].DelaySeconds != 1 || e[1].DelaySeconds != 900 {
		t.Errorf("got %+v, want delays of 1 and 900", e)
	}
}

func TestTopicGetsNoEmptyParameters(t *testing.T) {
	s := newStub(t)
	s.always("PublishBatch", "")
	servicetest.Publish(t.Context(), t, s.connect(), servicetest.Message(topic, "a"))
	for name, values := range s.await("PublishBatch", 1).form {
		if values[0] == "" {
			t.Errorf("%s is empty", name)
		}
	}
}

func TestAbortResetsTheConnectionOfAPublish(t *testing.T) {
	s := newStub(t)
	arrived, ended := make(chan struct{}), make(chan error, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Amz-Target") != "" {
			s.ServeHTTP(w, r)
			return
		}
		socket, _, _ := http.NewResponseController(w).Hijack()
		defer socket.Close()
		close(arrived)
		_, err := io.Copy(io.Discard, socket)
		ended <- err
	}))
	t.Cleanup(server.Close)
	s.settings.Endpoint = server.URL
	conn, receipts := s.connect(), make(chan string, 1)
	conn.Publish(t.Context(), []pluginapi.Outgoing{servicetest.Message(topic, "a")}, func(_ int, r pluginapi.Receipt) {
		receipts <- fmt.Sprint(r.Status, " ", r.Fault.Code)
	})
	waittest.Receive(t, arrived)
	check(t, conn.(pluginapi.PublishAborter).AbortPublishes(t.Context()))
	if err := waittest.Receive(t, ended); !syserr.Is(err, syscall.ECONNRESET) {
		t.Errorf("the connection ended with %v, want a reset", err)
	}
	servicetest.Expect(t, "receipts", append(s.publish(conn, "q", "b"), waittest.Receive(t, receipts)), confirmed, unknown)
}

func TestDeadLetterLosesItsCauseToFitTheQueuesOwnLimit(t *testing.T) {
	s := newStub(t)
	s.on(sendAction, func(c call) any {
		e := c.Entries[0]
		if len(e.MessageBody)+len(e.MessageAttributes) <= 4 {
			return s.succeed(c)
		}
		const text = "One or more parameters are invalid. Reason: Message must be shorter than 262144 bytes."
		return object{"Failed": []object{{"Id": e.ID, "Code": "InvalidParameterValue", "Message": text, "SenderFault": true}}}
	})
	conn := s.connect()
	for payload, want := range map[string]string{
		"1": "own x-longshore-attempts x-longshore-reason", "12": "own x-longshore-attempts", "123": "own", "1234": "raise its MaximumMessageSize",
	} {
		m := servicetest.Message("q", payload, "own", "v", core.AttemptsHeader, "3", core.ReasonHeader, "failed")
		m.Purpose = pluginapi.PurposeDeadLetter
		if r := servicetest.Publish(t.Context(), t, conn, m)[0]; r.Fault != nil {
			expectError(t, r.Fault, want)
			continue
		}
		calls := s.seen(sendAction)
		servicetest.Expect(t, payload, slices.Sorted(maps.Keys(calls[len(calls)-1].Entries[0].MessageAttributes)), strings.Fields(want)...)
	}
}

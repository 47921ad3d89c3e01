// SPDX-License-Identifier: Apache-2.0

package zmq_test

import (
	"bufio"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// A subscription needs no address for copies, so it can dial.
func TestFailedMessageIsRetriedLocallyAndStored(t *testing.T) {
	t.Parallel()
	each(t, []source{queueBound, queueDialing, fanOutDialing}, func(t *testing.T, from source) {
		s := newService(t, nativeFactory{}, from)
		s.handleWith(errHandler, host.MaxAttempts(3), servicetest.QuickBackoff())
		s.ExpectRoute(core.RetryLocal)
		s.begin()
		s.put("x")
		servicetest.Expect(t, "runs", s.AwaitRuns(3), s.run(1, "x"), s.run(2, "x"), s.run(3, "x"))
		s.Stop()
		servicetest.Expect(t, "dead letters", s.DeadLetters(), from.reads+" x")
	})
}

// ZeroMQ has no acks or redelivery. After each of these handler results, the message is gone and no copy is sent.
func TestAckDropAndUnconfiguredRetryDiscardTheMessage(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		result   error
		warnings int
	}{"ack": {nil, 1}, "drop": {host.Drop(errHandler), 1}, "retry": {host.Retry(nil), 1}, "leave": {host.Leave(), 0}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newLossyService(t, nativeFactory{}, queueBound)
			s.Handle(s.sub, func(m *host.Message[[]byte]) error {
				if string(m.Value) == "next" {
					return host.Leave()
				}
				return tt.result
			})
			s.begin()
			for _, payload := range []string{"x", "next"} { // if "x" were retried, its copy would run before "next"
				s.put(payload)
				servicetest.Expect(t, "runs", s.AwaitRuns(1), s.run(1, payload))
			}
			s.Stop()
			s.expectCodes(map[string]int{"L-UNS": tt.warnings})
		})
	}
}

func testRetriesReturnToBoundQueueUntilDeadLettered(t *testing.T, p peerFactory) {
	s := newLossyService(t, p, queueBound).withOther()
	var seen []string
	s.Handle(s.sub, func(m *host.Message[[]byte]) error {
		seen = append(seen, servicetest.Text(m.Name(), m.Payload(), m.Headers()))
		return host.Retry(nil)
	}, host.MaxAttempts(3), host.DeadLetterTo(s.other.To("q")))
	s.begin()
	s.put("x", "Tenant", "a", "tenant", "b")
	servicetest.Expect(t, "runs", s.AwaitRuns(3), "jobs 1 x", "jobs 2 x", "jobs 3 x")
	const sent = "x Tenant=a tenant=b"
	servicetest.Expect(t, "dead letter", normalize(t, s.receiver.got(1)), deadLetter(sent, 3))
	s.Stop()
	servicetest.Expect(t, "deliveries", seen, "jobs "+sent, copied("jobs", sent, 1), copied("jobs", sent, 2))
	servicetest.Expect(t, "further dead letters", s.receiver.rest())
	s.expectCodes(map[string]int{"L-CAP-DL": 1})
}

// deadLetter returns the normalized text of a dead letter from the subscription "jobs" to the destination "q".
func deadLetter(payload string, attempts int) string {
	return fmt.Sprintf("%s x-longshore-endpoint=in x-longshore-subscription=jobs x-longshore-attempts=%d", copied("q", payload, attempts), attempts)
}

func testRetryCountFromPeerCountsTowardsAttemptLimit(t *testing.T, p peerFactory) {
	s := newService(t, p, queueBound)
	s.handleWith(host.Retry(nil), host.MaxAttempts(3))
	s.begin()
	s.put("x", "X-RustStream-Retry-Count", "2")
	servicetest.Expect(t, "runs", s.AwaitRuns(1), "jobs 3 x")
	s.Stop()
	servicetest.Expect(t, "dead letters", s.DeadLetters(), "jobs x")
}

func TestDelayedRetryReturnsAfterItsDelay(t *testing.T) {
	t.Parallel()
	const delay = 200 * time.Millisecond
	s := newLossyService(t, nativeFactory{}, queueBound)
	s.Handle(s.sub, untilAttempt(2, host.RetryAfter(delay, nil)))
	s.begin()
	began := time.Now()
	s.put("x")
	servicetest.Expect(t, "runs", s.AwaitRuns(2), "jobs 1 x", "jobs 2 x")
	if took := time.Since(began); took < delay {
		t.Errorf("the retry came after %v, want at least %v", took, delay)
	}
	s.Stop()
	s.expectCodes(nil)
}

func testFanOutRetryReturnsUnderTheSubscriptionName(t *testing.T, p peerFactory) {
	s := newLossyService(t, p, fanOutBound)
	s.Handle(s.sub, untilAttempt(2, host.Retry(nil)), host.MaxAttempts(2))
	s.begin()
	s.sender.put("events.eu", "x")
	servicetest.Expect(t, "runs", s.AwaitRuns(2), "events.eu 1 x", "events 2 x")
	s.Stop()
	s.expectCodes(nil)
}

// The copy of a request keeps its reply-to and correlation-id headers.
func testRetryGoesToAnotherEndpoint(t *testing.T, p peerFactory) {
	each(t, []source{queueDialing, rpcBound}, func(t *testing.T, from source) {
		s := newService(t, p, from).withOther()
		s.handleWith(host.Retry(nil), host.MaxAttempts(3), servicetest.QuickBackoff(), host.RetryTo(s.other.To("t")))
		s.begin()
		s.put("x")
		servicetest.Expect(t, "runs", s.AwaitRuns(1), s.run(1, "x"))
		servicetest.Expect(t, "copy", normalize(t, s.receiver.got(1)), copied("t", "x"+s.requestHeaders(), 1))
		s.Stop()
		s.expectCodes(nil)
	})
}

func TestHeaderWithNewlineLosesARetryButNotADeadLetter(t *testing.T) {
	t.Parallel()
	odd := host.Middleware(func(next host.Next) host.Next {
		return func(ctx context.Context, m host.Incoming) error {
			m.Headers()[0] = core.Header{Name: "x-odd", Value: []byte("a\nb")}
			return next(ctx, m)
		}
	})
	s := newLossyService(t, nativeFactory{}, queueBound)
	s.handleWith(host.Retry(nil), host.MaxAttempts(2), odd)
	s.begin()
	s.put("x", "a", "b")
	s.AwaitRuns(1)
	s.Stop()
	if len(s.Log.Lines("code=L-LOST", "jobs", "x-odd")) != 1 {
		t.Errorf("no loss is logged with its header and destination:\n%s", s.Log)
	}

	s = newService(t, nativeFactory{}, queueBound).withOther()
	s.handleWith(host.Retry(nil), host.MaxAttempts(1), host.DeadLetterTo(s.other.To("q")), odd)
	s.begin()
	s.put("x", "a", "b")
	s.AwaitRuns(1)
	encoded := base64.StdEncoding.EncodeToString([]byte("\x00\x00\x00\x05x-odd\x00\x00\x00\x03a\nb"))
	servicetest.Expect(t, "dead letter", normalize(t, s.receiver.got(1)), deadLetter("x", 1)+" x-longshore-headers="+encoded)
	s.Stop()
	s.expectCodes(map[string]int{"L-CAP-DL": 1})
}

func testReplyToDisconnectedRequesterIsLogged(t *testing.T, p peerFactory) {
	s := newService(t, p, rpcBound)
	asked, gone := make(chan string, 10), make(chan struct{})
	host.HandleReply(s.sub, func(_ context.Context, m *host.Message[[]byte]) ([]byte, error) {
		asked <- strings.Clone(m.Header("reply-to"))
		<-gone
		return []byte("too late"), nil
	})
	s.begin()
	s.put("x")
	to := waittest.Receive(t, asked)
	s.sender.close()
	s.Eventually("the disconnect is seen", func() bool { return len(s.Log.Lines("endpoint=in", "peer disconnected")) > 0 })
	close(gone)
	s.Eventually("the failed reply is logged", func() bool { return len(s.Log.Lines("code=L-REPLY", to)) > 0 })
	s.Stop()
	if n := len(asked); n > 0 {
		t.Errorf("%d more runs", n)
	}
	s.expectCodes(map[string]int{"L-REPLY": 1, "L-UNS": 1})
}

func TestShutdownWaitsToSendADelayedRetryToAnotherProcess(t *testing.T) {
	t.Parallel()
	s := newLossyService(t, nativeFactory{}, queueDialing).withOther()
	s.Handle(s.sub, func(*host.Message[[]byte]) error {
		s.Cancel()
		return host.RetryAfter(300*time.Millisecond, nil)
	}, host.RetryTo(s.other.To("t")))
	s.begin()
	s.put("x")
	servicetest.Expect(t, "copy", normalize(t, s.receiver.got(1)), copied("t", "x", 1))
	s.ExpectCleanExit()
	s.expectCodes(nil)
}

func TestShutdownAnswersTheRequestInFlight(t *testing.T) {
	t.Parallel()
	s := newService(t, nativeFactory{}, rpcBound)
	host.HandleReply(s.sub, func(context.Context, *host.Message[[]byte]) ([]byte, error) {
		s.Cancel()
		waittest.Within(waittest.Timeout, func() bool { return !s.Ready() })
		return []byte("answer"), nil
	})
	s.begin()
	s.put("x")
	if got := s.sender.got(1)[0]; !strings.Contains(got, " answer correlation-id=c0") {
		t.Errorf("got %q, want the reply", got)
	}
	s.ExpectCleanExit()
}

func TestShutdownRefusesAPublishThatWaitsForAPeer(t *testing.T) {
	t.Parallel()
	s := &service{Service: servicetest.New(t), t: t}
	set := binds(settings.PatternQueue, anyPort)
	set.PeerWait = core.Duration(500 * time.Millisecond)
	jobs := host.To[[]byte](s.Host, s.attach("out", set).To("jobs"))
	s.Start()
	pending, err := jobs.PublishAsync(t.Context(), []byte("x"))
	if err != nil {
		t.Fatal(err)
	}
	s.Stop()
	_, err = pending.Receipt(t.Context())
	if e, ok := errors.AsType[*host.PublishError](err); !ok || e.MaybeSent {
		t.Errorf("got %v, want a refusal", err)
	}
}

// Delayed retries would go to this process's own queue, which is lost on exit. So shutdown neither waits for
// them nor sends them early.
func TestShutdownCountsDelayedRetriesAsLost(t *testing.T) {
	t.Parallel()
	const n = 3
	s := newLossyService(t, nativeFactory{}, queueBound, host.WithDrainLimit(2*time.Hour))
	s.handleWith(host.RetryAfter(time.Hour, nil))
	s.begin()
	for i := range n {
		s.put(fmt.Sprint(i))
	}
	s.AwaitRuns(n)
	s.Cancel()
	ended := make(chan error, 1)
	go func() { ended <- s.Wait() }()
	err := waittest.Receive(t, ended)
	e, ok := errors.AsType[*host.AbandonedError](err)
	if !ok {
		t.Fatalf("the host ended with %v\n%s", err, s.Log)
	}
	if diff := cmp.Diff([]host.Abandoned{{Endpoint: "in", Subscription: "jobs", Copies: n}}, e.Subscriptions); diff != "" {
		t.Errorf("abandoned (-want +got):\n%s", diff)
	}
	if lost := s.Health().Endpoints[0].Subscriptions[0].Counters.Lost; lost != n {
		t.Errorf("%d lost, want %d", lost, n)
	}
	s.NoMoreRuns()
	s.expectCodes(map[string]int{"L-ABND": 1})
}

// hostChild is the environment variable that passes an address, a plugin path and a journal path to the child
// process, one on each line.
const hostChild = "LONGSHORE_TEST_ZMQ_HOST_CHILD"

// serveUntilKilled runs a host whose handler blocks forever. It prints its address, then each payload.
func serveUntilKilled(address, plugin, journalPath string) {
	j, err := journal.Open(journalPath)
	if err != nil {
		fmt.Println(err)
		return
	}
	h := host.New(host.WithJournal(j))
	in := h.Endpoint("in", host.Plugin{Name: "zmq", Path: plugin}, settings.Settings{Pattern: settings.PatternQueue, Bind: address})
	host.Handle(in.Subscription("jobs"), func(ctx context.Context, m *host.Message[[]byte]) error {
		fmt.Println(string(m.Value))
		<-ctx.Done()
		return nil
	})
	go func() {
		waittest.Within(waittest.Timeout, func() bool { return len(in.Addresses()) > 0 })
		fmt.Println(in.Addresses()[0])
	}()
	fmt.Println(h.Run(context.Background()))
}

// Killing a host loses its messages in flight and ends its plugin. A new host can bind the same port,
// and receives only new messages.
func testCrashLosesMessagesInFlightAndFreesThePort(t *testing.T, p peerFactory) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	journalPath := filepath.Join(t.TempDir(), "journal.db")
	child := exec.Command(self)
	child.Env = append(os.Environ(), hostChild+"="+heldPort(t)+"\n"+pluginPath(t)+"\n"+journalPath)
	out, err := child.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	kill := sync.OnceFunc(func() {
		_ = child.Process.Kill()
		_ = child.Wait()
	})
	defer kill()
	defer time.AfterFunc(servicetest.Timeout, kill).Stop()
	lines := bufio.NewScanner(out)
	next := func() string {
		if !lines.Scan() {
			t.Fatal("the child has ended")
		}
		return lines.Text()
	}
	address := next()
	far := p.open(t, "PUSH", peerOptions{connect: []string{address}})
	far.put("jobs", "x")
	servicetest.Expect(t, "runs of the child", []string{next()}, "x")
	kill()
	far.awaitDisconnect()
	waittest.Until(t, "the child's plugin has exited", func() bool {
		nc, err := net.Dial("tcp", strings.TrimPrefix(address, "tcp://"))
		if err == nil {
			nc.Close()
		}
		return err != nil
	})

	nextHost := servicetest.New(t, host.WithJournal(servicetest.OpenJournal(t, journalPath)))
	s := &service{Service: nextHost, t: t, p: p, from: queueBound, sender: far}
	s.in = s.attach("in", settings.Settings{Pattern: settings.PatternQueue, Bind: address})
	s.sub = s.in.Subscription("jobs")
	s.handleWith(host.Leave())
	s.Start()
	far.put("jobs", "next")
	servicetest.Expect(t, "runs", s.AwaitRuns(1), "jobs 1 next")
	servicetest.Expect(t, "sent back", far.rest())
	s.Stop()
	s.Log.ExpectNoWarnings(t)
}

// SPDX-License-Identifier: Apache-2.0

package zmq_test

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

var errHandler = errors.New("it failed")

// source describes a subscription and the socket type of the peer that sends to it.
type source struct {
	name, pattern string
	binds         bool
	peerKind      string
	reads         string // the subscription's name
}

var (
	queueBound    = source{"queue bound", settings.PatternQueue, true, "PUSH", "jobs"}
	queueDialing  = source{"queue dialing", settings.PatternQueue, false, "PUSH", "jobs"}
	fanOutBound   = source{"fan-out bound", settings.PatternFanOut, true, "PUB", "events"}
	fanOutDialing = source{"fan-out dialing", settings.PatternFanOut, false, "PUB", "events"}
	rpcBound      = source{"rpc bound", settings.PatternRPC, true, "DEALER", "ask"}
	rpcDialing    = source{"rpc dialing", settings.PatternRPC, false, "DEALER", "ask"}
)

// each runs a test with each source, in parallel.
func each(t *testing.T, sources []source, f func(t *testing.T, from source)) {
	for _, from := range sources {
		t.Run(from.name, func(t *testing.T) {
			t.Parallel()
			f(t, from)
		})
	}
}

// service is a host that runs ZeroMQ plugins as processes. It subscribes on the endpoint "in".
// The optional endpoint "other" sends to a queue that a test peer reads.
type service struct {
	*servicetest.Service
	t        *testing.T
	p        peerFactory
	from     source
	in       *host.Endpoint
	sub      *host.Subscription
	other    *host.Endpoint
	sender   testPeer // sends to the endpoint "in"
	receiver testPeer // receives from the endpoint "other"
	asks     int      // the number of requests sent so far
}

func (s *service) attach(name string, set settings.Settings) *host.Endpoint {
	return s.Endpoint(name, host.Plugin{Name: "zmq", Path: pluginPath(s.t)}, set)
}

// newService returns a service without a handler. If the subscription dials, its peer is already listening.
func newService(t *testing.T, p peerFactory, from source) *service {
	t.Helper()
	return newServiceOn(t, servicetest.New(t), p, from)
}

// newLossyService is like newService, for a test of the rules of a lossy subscription without a journal.
func newLossyService(t *testing.T, p peerFactory, from source, opts ...host.Option) *service {
	t.Helper()
	return newServiceOn(t, servicetest.NewLossy(t, opts...), p, from)
}

func newServiceOn(t *testing.T, h *servicetest.Service, p peerFactory, from source) *service {
	t.Helper()
	s := &service{Service: h, t: t, p: p, from: from}
	set := binds(from.pattern, anyPort)
	if !from.binds {
		s.sender = p.open(t, from.peerKind, peerOptions{bind: heldPort(t)})
		set = dials(from.pattern, s.sender.address())
	}
	s.in = s.attach("in", set)
	s.sub = s.in.Subscription(from.reads)
	return s
}

// withOther adds the endpoint "other" and a peer that receives from it.
func (s *service) withOther() *service {
	s.t.Helper()
	s.receiver = s.p.open(s.t, "PULL", peerOptions{bind: anyPort})
	s.other = s.attach("other", dials(settings.PatternQueue, s.receiver.address()))
	return s
}

// handleWith sets a handler that always returns err.
func (s *service) handleWith(err error, rules ...host.Rule) {
	s.Handle(s.sub, servicetest.Always(err), rules...)
}

// untilAttempt returns a handler that returns err before attempt n. From then on it returns host.Leave,
// which neither settles the message nor logs a warning.
func untilAttempt(n uint64, err error) func(*host.Message[[]byte]) error {
	return func(m *host.Message[[]byte]) error {
		if m.Attempt() >= n {
			return host.Leave()
		}
		return err
	}
}

// begin starts the host. If the subscription binds, the sending peer is then connected too.
func (s *service) begin() {
	s.t.Helper()
	s.Start()
	if s.from.binds {
		s.sender = s.p.open(s.t, s.from.peerKind, peerOptions{connect: []string{s.address(s.in)}})
	}
}

// address returns the address that e listens on.
func (s *service) address(e *host.Endpoint) string {
	s.t.Helper()
	as := e.Addresses()
	if len(as) != 1 || strings.HasSuffix(as[0], ":0") {
		s.t.Fatalf("endpoint %s listens at %v", e.Name(), as)
	}
	return as[0]
}

// put sends a message from the test peer to the service's subscription.
func (s *service) put(payload string, headers ...string) {
	s.t.Helper()
	if s.from.pattern == settings.PatternRPC {
		headers = append(headers, "correlation-id", fmt.Sprint("c", s.asks))
		s.asks++
	}
	s.sender.put(s.from.reads, payload, headers...)
}

// run returns the string that AwaitRuns reports for one handler run.
func (s *service) run(attempt int, payload string) string {
	return fmt.Sprintf("%s %d %s", s.from.reads, attempt, payload)
}

// expectCodes checks how often each log code appears. A code missing from want must not appear at all.
// L-CHECK, L-DECL and L-ERR are not checked.
func (s *service) expectCodes(want map[string]int) {
	s.t.Helper()
	for _, code := range []string{
		"L-UNS", "L-CAP-DL", "L-CAP-RJ", "L-LOST", "L-DELAY", "L-DEC", "L-PAN", "L-FF", "L-REPLY", "L-STREAM", "L-ABND", "L-COPY", "L-DBL", "L-REF", "L-COUNT",
	} {
		if got := s.Log.CountCode(code); got != want[code] {
			s.t.Errorf("%d lines of %s, want %d\n%s", got, code, want[code], s.Log)
		}
	}
}

// copied returns the expected text of a retry copy.
func copied(name, payload string, count int) string {
	return fmt.Sprintf("%s %s x-ruststream-retry-count=%d", name, payload, count)
}

// replyToPeer matches a request's reply-to header, which contains the requester's identity.
var replyToPeer = regexp.MustCompile(` reply-to=zmq-reply:([0-9a-f]{2}){1,255}( |$)`)

// normalize removes the parts of messages that vary between runs: the requester's identity and the dead
// letter's timestamp. It checks that the timestamp is recent and in UTC.
func normalize(t *testing.T, texts []string) []string {
	t.Helper()
	var out []string
	for _, text := range texts {
		text = replyToPeer.ReplaceAllString(text, " reply-to=#$2")
		if before, rest, ok := strings.Cut(text, " x-longshore-time="); ok {
			at, after, _ := strings.Cut(rest, " ")
			if when, err := time.Parse(time.RFC3339, at); err != nil || !strings.HasSuffix(at, "Z") || time.Since(when) > time.Hour {
				t.Errorf("dead letter time = %q, want a recent time in UTC", at)
			}
			text = strings.TrimSpace(before + " " + after)
		}
		out = append(out, text)
	}
	return out
}

// requestHeaders returns the normalized headers of the first request, or "" if the pattern is not rpc.
func (s *service) requestHeaders() string {
	if s.from.pattern == settings.PatternRPC {
		return " reply-to=# correlation-id=c0"
	}
	return ""
}

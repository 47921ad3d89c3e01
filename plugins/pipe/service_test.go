// SPDX-License-Identifier: Apache-2.0

package pipe_test

import (
	"bufio"
	"fmt"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/internal/envelope"
	"github.com/longshore-go/longshore/plugins/pipe/settings"
)

// service is a host that runs the pipe plugin as a process, with test pipes as its input and output.
type service struct {
	*servicetest.Service
	t   *testing.T
	in  *host.Endpoint
	key *host.Subscription

	stdin *os.File // the write end of the service's input
	read  chan []string
}

// newService returns a service with a subscription to the key "k", but no handler yet.
func newService(t *testing.T, set settings.Settings) *service {
	t.Helper()
	return attach(t, servicetest.New(t), set)
}

// newLossyService is like newService, for a test of the rules of a lossy subscription without a journal.
func newLossyService(t *testing.T, set settings.Settings) *service {
	t.Helper()
	return attach(t, servicetest.NewLossy(t), set)
}

// attach is like newService, for a given host.
func attach(t *testing.T, h *servicetest.Service, set settings.Settings) *service {
	t.Helper()
	inR, inW := pipes(t)
	outR, outW := pipes(t)
	s := newServiceOn(t, h, set, inR, outW)
	s.stdin = inW
	s.CloseAtExit(inW)
	s.collect(outR)
	return s
}

// newServiceOn returns a service that reads from in and prints to out. It takes ownership of both.
func newServiceOn(t *testing.T, h *servicetest.Service, set settings.Settings, in, out *os.File) *service {
	t.Helper()
	s := &service{Service: h, t: t}
	s.in = s.Endpoint("in", host.Plugin{
		Name:  "pipe",
		Path:  programtest.Path(t, "github.com/longshore-go/longshore/plugins/pipe/longshore-transport-pipe"),
		Stdio: &host.Stdio{In: in, Out: out},
	}, set)
	s.key = s.in.Subscription("k")
	s.CloseAtExit(in, out)
	return s
}

// collect reads the printed lines from r in the background.
func (s *service) collect(r *os.File) {
	s.read = make(chan []string, 1)
	go func() { s.read <- collectLines(r) }()
}

func collectLines(r *os.File) []string {
	defer func() { _ = r.Close() }()
	var got []string
	scan := bufio.NewScanner(r)
	scan.Buffer(nil, 1<<20)
	for scan.Scan() {
		got = append(got, scan.Text())
	}
	return got
}

// run starts the service, feeds it input, and returns its output once it has exited.
func (s *service) run(input string) []string {
	s.t.Helper()
	s.Launch()
	s.feed(input)
	return s.awaitOutput()
}

func (s *service) feed(input string) {
	if _, err := s.stdin.WriteString(input); err != nil {
		s.t.Error(err)
	}
	if err := s.stdin.Close(); err != nil {
		s.t.Error(err)
	}
}

// awaitOutput waits for a clean exit and returns the printed lines.
func (s *service) awaitOutput() []string {
	s.t.Helper()
	s.ExpectCleanExit()
	return <-s.read
}

// outputLine is the form of every line that may be printed.
var outputLine = regexp.MustCompile(`^\[(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d) \| ([A-Za-z0-9._-]{1,249}) \| (\d+)\] (.+)$`)

// parsed converts printed lines to the form "key payload header=value ...", without using the transport's
// line parser.
func parsed(t *testing.T, lines []string) []string {
	t.Helper()
	var got []string
	for _, line := range lines {
		m := outputLine.FindStringSubmatch(line)
		if m == nil {
			t.Errorf("%q is not a valid output line", line)
			continue
		}
		if _, err := time.Parse("2006-01-02T15:04:05", m[1]); err != nil {
			t.Error(err)
		}
		headers, payload, err := envelope.Decode([]byte(m[4]))
		if err != nil {
			t.Error(err)
		}
		got = append(got, servicetest.Text(m[2], payload, headers))
	}
	return got
}

// copied returns the line that the function parsed produces for a retry copy.
func copied(key, payload string, sequence, count int) string {
	return fmt.Sprintf("%s %s stream-sequence=%d x-ruststream-retry-count=%d", key, payload, sequence, count)
}

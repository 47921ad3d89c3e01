// SPDX-License-Identifier: Apache-2.0

//go:build integration

package zmq_test

import (
	"context"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/interop/zmqtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// peerSource returns the named Python program from testdata/peers. For "zmq.md", it returns the guide's code block.
func peerSource(t *testing.T, name string) string {
	t.Helper()
	dir := "testdata/peers"
	if name == "zmq.md" {
		dir = "../../docs/reference/transports"
	}
	text := filetest.Read(t, filepath.Join(dir, name))
	if block := regexp.MustCompile("(?s)```python\n(.*?)```").FindSubmatch(text); block != nil {
		return string(block[1])
	}
	return string(text)
}

// guidePort matches the address in the guide's Python programs.
var guidePort = regexp.MustCompile(`tcp://127\.0\.0\.1:555\d`)

// guidePeer runs one of the guide's Python programs, with only its address replaced.
func guidePeer(t *testing.T, name, address string) *zmqtest.Peer {
	t.Helper()
	t.Setenv("PYTHONUNBUFFERED", "1")
	source := peerSource(t, name)
	if n := len(guidePort.FindAllString(source, -1)); n != 1 {
		t.Fatalf("%s has %d addresses:\n%s", name, n, source)
	}
	return zmqtest.Python(t, guidePort.ReplaceAllLiteralString(source, address))
}

// guideSocket returns an address for a Python program to bind.
func guideSocket(t *testing.T) string {
	t.Helper()
	dir := tempdir.Short(t)
	return "ipc://" + filepath.Join(dir, "s")
}

// guideEndpoint attaches the plugin to a service.
func guideEndpoint(t *testing.T, s *servicetest.Service, set settings.Settings) *host.Endpoint {
	t.Helper()
	set.PeerWait = longestWait
	return s.Endpoint("in", host.Plugin{Name: "zmq", Path: pluginPath(t)}, set)
}

func TestGuideSend(t *testing.T) {
	s := servicetest.New(t)
	jobs := guideEndpoint(t, s, settings.Settings{Pattern: settings.PatternQueue, Bind: anyPort})
	got := make(chan core.Headers, 1)
	s.Handle(jobs.Subscription("jobs"), func(m *host.Message[[]byte]) error {
		got <- m.Clone().Headers()
		return nil
	})
	s.Start()
	guidePeer(t, "send.py", jobs.Addresses()[0])
	servicetest.Expect(t, "runs", s.AwaitRuns(1), `jobs 1 {"id": 7}`)
	servicetest.Expect(t, "headers", []string{(<-got).String()}, `[content-type="application/json" x-tenant="acme"]`)
	s.Stop()
}

func TestGuideRawQueueCountsAttempts(t *testing.T) {
	s := servicetest.New(t)
	jobs := guideEndpoint(t, s, framed(settings.FramingRaw, binds(settings.PatternQueue, anyPort)))
	s.Handle(jobs.Subscription("jobs"), servicetest.Always(errHandler), host.MaxAttempts(2), servicetest.QuickBackoff(), host.RetryTo(jobs.To("jobs")))
	s.Start()
	guidePeer(t, "zmq.md", jobs.Addresses()[0])
	servicetest.Expect(t, "runs", s.AwaitRuns(2), `jobs 1 {"id": 7}`, `jobs 2 {"id": 7}`)
	s.Stop()
	servicetest.Expect(t, "dead letters", s.DeadLetters(), `jobs {"id": 7}`)
}

func TestGuideWork(t *testing.T) {
	s := servicetest.New(t)
	jobs := guideEndpoint(t, s, settings.Settings{Pattern: settings.PatternQueue, Bind: anyPort})
	to := host.To[core.Message](s.Host, jobs.To("jobs"))
	s.Start()
	p := guidePeer(t, "work.py", jobs.Addresses()[0])
	for _, payload := range []string{"one", "two"} {
		s.Eventually("a worker is connected", func() bool {
			_, err := to.Publish(t.Context(), core.Message{Payload: []byte(payload), Headers: servicetest.Headers("X-Tenant", "acme")})
			return err == nil
		})
	}
	p.Expect("jobs {'X-Tenant': 'acme'} one", "jobs {'X-Tenant': 'acme'} two")
	s.Stop()
}

func TestGuideListen(t *testing.T) {
	s := servicetest.New(t)
	press := guideEndpoint(t, s, settings.Settings{Pattern: settings.PatternFanOut, Bind: anyPort})
	news, prices := host.To[[]byte](s.Host, press.To("sport.chess")), host.To[[]byte](s.Host, press.To("prices.gold"))
	s.Start()
	p := guidePeer(t, "listen.py", press.Addresses()[0])
	s.Eventually("a subscriber is connected", func() bool {
		r, err := news.Publish(t.Context(), []byte("a draw"))
		return err == nil && !r.Unrouted
	})
	if r, err := prices.Publish(t.Context(), []byte("4100")); err != nil || !r.Unrouted {
		t.Errorf("prices: %+v, %v; want unrouted", r, err)
	}
	p.Expect("sport.chess a draw")
	p.ExpectNoLine("prices")
	s.Stop()
}

func TestGuidePublish(t *testing.T) {
	address := guideSocket(t)
	s := servicetest.New(t)
	press := guideEndpoint(t, s, settings.Settings{Pattern: settings.PatternFanOut, Connect: []string{address}})
	s.Handle(press.Subscription("sport."), servicetest.Always(nil))
	p := guidePeer(t, "publish.py", address)
	s.Start()
	servicetest.Expect(t, "runs", s.AwaitRuns(2), "sport.chess 1 a draw", "sport.chess 1 a draw")
	p.Kill()
	s.Cancel() // unlike Stop, Cancel tolerates the extra messages that may have arrived
	s.ExpectCleanExit()
}

// A publisher and a subscriber both connect to a libzmq XSUB/XPUB proxy.
func TestGuideProxy(t *testing.T) {
	in, out := guideSocket(t), guideSocket(t)
	p := zmqtest.Python(t, `
x = ctx.socket(zmq.XSUB)
x.bind(arg[0])
y = ctx.socket(zmq.XPUB)
y.bind(arg[1])
say("there")
zmq.proxy(x, y)
`, in, out)
	p.Expect("there")
	reader := servicetest.New(t)
	news := guideEndpoint(t, reader, settings.Settings{Pattern: settings.PatternFanOut, Connect: []string{out}})
	reader.Handle(news.Subscription("sport."), servicetest.Always(nil))
	reader.Start()
	writer := servicetest.New(t)
	press := guideEndpoint(t, writer, settings.Settings{Pattern: settings.PatternFanOut, Connect: []string{in}})
	to, other := host.To[[]byte](writer.Host, press.To("sport.chess")), host.To[[]byte](writer.Host, press.To("prices.gold"))
	writer.Start()
	if r, err := other.Publish(t.Context(), []byte("4100")); err != nil || !r.Unrouted {
		t.Errorf("prices: %+v, %v; want unrouted", r, err)
	}
	if r, err := to.Publish(t.Context(), []byte("a draw")); err != nil || r.Unrouted {
		t.Errorf("sport: %+v, %v", r, err)
	}
	servicetest.Expect(t, "runs", reader.AwaitRuns(1), "sport.chess 1 a draw")
	writer.Stop()
	reader.Stop()
	p.Kill()
}

// guideBank starts a service that replies to exchange rate requests.
func guideBank(t *testing.T) (s *servicetest.Service, address string) {
	t.Helper()
	type question struct{ From, To string }
	type answer struct{ Rate float64 }
	s = servicetest.New(t)
	bank := guideEndpoint(t, s, settings.Settings{Pattern: settings.PatternRPC, Bind: anyPort})
	host.HandleReply(bank.Subscription("rates"), func(_ context.Context, m *host.Message[question]) (answer, error) {
		return answer{map[question]float64{{"EUR", "USD"}: 1.25, {"EUR", "SEK"}: 11}[m.Value]}, nil
	})
	s.Start()
	return s, bank.Addresses()[0]
}

func TestGuideAsk(t *testing.T) {
	s, address := guideBank(t)
	guidePeer(t, "ask.py", address).Expect(`{"Rate":1.25}`)
	s.Stop()
}

func TestGuideAskMany(t *testing.T) {
	s, address := guideBank(t)
	p := guidePeer(t, "ask_many.py", address)
	got := []string{p.Line(), p.Line()}
	slices.Sort(got)
	servicetest.Expect(t, "answers", got, `SEK {"Rate":11}`, `USD {"Rate":1.25}`)
	s.Stop()
}

func TestGuideAnswer(t *testing.T) {
	address := guideSocket(t)
	p := guidePeer(t, "answer.py", address)
	s := servicetest.New(t)
	desk := guideEndpoint(t, s, settings.Settings{Pattern: settings.PatternRPC, Connect: []string{address}})
	s.Start()
	for range 3 {
		got, err := host.Request[[]byte, []byte](t.Context(), s.Host, desk.To("rates"), []byte("?"), host.WithTimeout(servicetest.Timeout/3))
		if err != nil || strings.TrimSpace(string(got)) != `{"Rate": 1.25}` {
			t.Errorf("got %s, %v", got, err)
		}
	}
	p.Kill()
	s.Stop()
}

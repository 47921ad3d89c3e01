// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/bench/source"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

// synthetic returns a service whose plugin generates messages, so that it needs no broker.
func (s *sample) synthetic(opts ...host.Option) *service {
	return s.service(host.Plugin{Name: "bench", Path: programtest.Path(s, "./bench/longshore-transport-bench")}, nil, opts...)
}

// bothModes runs f with and without a plugin process. The difference is the
// plugin RPC overhead.
func bothModes(f func(*service)) []variant {
	return []variant{
		{"default", func(s *sample) { f(s.synthetic()) }},
		{"in-process", func(s *sample) { f(s.service(host.Plugin{Name: "bench", InProcess: source.Transport{}}, nil)) }},
	}
}

// generate subscribes to s.n synthetic messages.
func (s *service) generate(o source.Options) *host.Subscription {
	o.Count = s.n
	return s.endpoint.Subscription("orders", host.Options(o))
}

// handle measures the rate of a handler that only decodes each message as T.
func handle[T any](o source.Options, rules ...host.Rule) func(*service) {
	return func(s *service) {
		m := s.meter(o.Size)
		host.Handle(s.generate(o), count[T](m), rules...)
		s.start()
		m.report()
	}
}

func BenchmarkHost(b *testing.B) {
	orders := source.Options{Size: payloadSize}
	compare(b, "raw", 300_000, append(bothModes(handle[[]byte](orders)),
		variant{"tuned-reuse-buffers", func(s *sample) { handle[[]byte](orders, host.ReuseBuffers())(s.synthetic()) }},
		variant{"watermill", func(s *sample) { s.watermill() }})...)
	compare(b, "raw-no-acks", 300_000, bothModes(func(s *service) {
		handle[[]byte](source.Options{Size: payloadSize, NoAcks: true}, host.RetryTo(s.endpoint.To("orders")))(s)
	})...)
	compare(b, "raw-16KiB", 30_000, bothModes(handle[[]byte](source.Options{Size: 16 << 10}))...)
	compare(b, "json", 50_000, bothModes(handle[source.Order](orders))...)
	compare(b, "forward", 100_000, bothModes(func(s *service) { handle[[]byte](orders, host.Forward(s.endpoint.To("out")))(s) })...)
	compare(b, "publish", 200_000, bothModes(func(s *service) { s.publish("orders") })...)
}

// BenchmarkDriver compares two versions of the synthetic transport: one implements the SDK's interfaces
// directly, and the other uses package driver.
func BenchmarkDriver(b *testing.B) {
	both := func(f func(*service)) []variant {
		return []variant{
			{"sdk", func(s *sample) { f(s.synthetic()) }},
			{"driver", func(s *sample) {
				f(s.service(host.Plugin{Name: "benchdriver", Path: programtest.Path(s, "./bench/longshore-transport-benchdriver")}, nil))
			}},
		}
	}
	compare(b, "raw", 600_000, both(handle[[]byte](source.Options{Size: payloadSize}))...)
	compare(b, "publish", 300_000, both(func(s *service) { s.publish("orders") })...)
}

var buildWatermill, buildRiver = moduleBuilder("watermill"), moduleBuilder("river")

// moduleBuilder returns a function that builds the program in a directory once, and returns its path.
func moduleBuilder(dir string) func() (string, error) {
	return sync.OnceValues(func() (string, error) {
		path, err := filepath.Abs("../bin/bench-" + dir)
		if err != nil {
			return "", err
		}
		cmd := exec.CommandContext(context.Background(), "go", "build", "-C", dir, "-buildvcs=false", "-ldflags=-s -w", "-o", path)
		if out, err := cmd.CombinedOutput(); err != nil {
			return "", fmt.Errorf("build %s's program: %w\n%s", dir, err, out)
		}
		return path, nil
	})
}

func (s *sample) watermillProgram() string {
	path, err := buildWatermill()
	s.check(err)
	return path
}

func (s *sample) riverProgram() string {
	path, err := buildRiver()
	s.check(err)
	return path
}

func (s *sample) watermill(args ...string) {
	cmd := exec.CommandContext(s.ctx, s.watermillProgram(), "-n", strconv.Itoa(s.n))
	cmd.Args = append(cmd.Args, args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	s.check(err)
	var rate, cpu float64
	_, err = fmt.Sscan(string(out), &rate, &cpu)
	s.check(err)
	s.ReportMetric(rate, "msg/s")
	s.ReportMetric(cpu, "cpu-ns/msg")
}

// BenchmarkLatency measures the time from transport to handler on an idle host.
func BenchmarkLatency(b *testing.B) {
	compare(b, "one-per-ms", 500, bothModes(func(s *service) {
		var delays []time.Duration
		done := make(chan struct{})
		sub := s.generate(source.Options{Size: payloadSize, Every: core.Duration(time.Millisecond)})
		host.Handle(sub, func(_ context.Context, m *host.Message[[]byte]) error {
			delays = append(delays, time.Since(m.Published()))
			if len(delays) == s.n {
				close(done)
			}
			return nil
		})
		s.start()
		select { // polling would keep the scheduler awake and shorten the delays
		case <-done:
		case <-s.ctx.Done():
			s.Fatal(context.Cause(s.ctx))
		}
		s.reportDelays(delays)
	})...)
}

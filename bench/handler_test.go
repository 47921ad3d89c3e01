// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

// BenchmarkHandlers measures the HTTP and exec handlers of a service file, using the command longshore run.
func BenchmarkHandlers(b *testing.B) {
	for _, workers := range []int{1, 16} {
		compare(b, fmt.Sprintf("http-%d-workers", workers), 20_000,
			variant{"default", func(s *sample) {
				m, url := s.webServer()
				s.runService(fmt.Sprintf("workers: %d, http: {url: %q}", workers, url))
				m.report()
			}},
			variant{"bare-client", func(s *sample) {
				m, url := s.webServer()
				cmd := exec.CommandContext(s.ctx, os.Args[0])
				cmd.Env = append(cmd.Environ(), fmt.Sprintf("%s=%s %d", bareClientEnv, url, workers))
				s.spawn(cmd)
				m.report()
			}})
	}
	compare(b, "exec", 20_000,
		variant{"default", func(s *sample) {
			s.n = max(s.n/20, 10)
			s.filter("{command: [cat]}")
		}},
		variant{"tuned-persistent-python", func(s *sample) {
			s.filter("{command: [python3, ../examples/python-worker/worker.py], persistent: true}")
		}})
}

// rateMeter returns a meter that omits CPU time, because the measured work runs in other processes.
func (s *sample) rateMeter() *meter {
	m := s.meter(payloadSize)
	m.pids = func() []int { return nil }
	return m
}

// webServer starts a server that only counts requests.
func (s *sample) webServer() (*meter, string) {
	m := s.rateMeter()
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, err := io.ReadAll(r.Body); err == nil {
			m.add(body)
		}
	}))
	s.Cleanup(server.Close)
	return m, server.URL
}

// filter measures a command whose output is forwarded to a pipe.
func (s *sample) filter(command string) {
	m := s.rateMeter()
	lines := bufio.NewScanner(s.runService("forward: {to: out, name: done}, exec: " + command))
	for i := 0; i < s.n && lines.Scan(); i++ {
		m.add(lines.Bytes())
	}
	m.report()
}

// runService passes s.n synthetic messages to a handler and returns the service's output.
func (s *sample) runService(handler string) io.Reader {
	file := filepath.Join(s.TempDir(), "service.yaml")
	s.check(os.WriteFile(file, fmt.Appendf(nil, `
endpoints:
  in: {transport: bench, path: %q}
  out: {transport: pipe, path: %q, stdio: true, settings: {plain_output: true}}
subscriptions:
  - {from: in, name: orders, options: {count: %d, size: %d}, lossy: true, %s}
`, programtest.Path(s, "./bench/longshore-transport-bench"), s.plugin("pipe").Path, s.n, payloadSize, handler), 0o600))
	return s.spawn(exec.CommandContext(s.ctx, programtest.Path(s, "./cmd/longshore"), "run", "--log-level=error", file))
}

// spawn runs cmd until the sample ends and returns its output.
func (s *sample) spawn(cmd *exec.Cmd) io.Reader {
	if cmd.Stderr == nil {
		cmd.Stderr = os.Stderr
	}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	out, err := cmd.StdoutPipe()
	s.check(err)
	s.check(cmd.Start())
	s.Cleanup(func() { _ = cmd.Wait() })
	return out
}

const bareClientEnv = "LONGSHORE_BENCH_HTTP"

// postForever is the baseline for HTTP handlers: a net/http loop in its own process that
// sends the same body and headers.
func postForever(spec string) error {
	var url string
	var workers int
	if _, err := fmt.Sscan(spec, &url, &workers); err != nil {
		return err
	}
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: workers, DisableCompression: true}}
	header := http.Header{
		"Content-Type": {"application/json"}, "Longshore-Name": {"orders.created"}, "Longshore-Attempt": {"1"},
		"Longshore-Message-Id":           {"0123456789abcdef"},
		"Longshore-Header-Content-Type":  {"application/json"},
		"Longshore-Header-X-Request-Id":  {"4bf92f3577b34da6a3ce929d0e0e4736"},
		"Longshore-Header-Partition-Key": {"customer-0000"},
	}
	failed := make(chan error)
	for range workers {
		go func() {
			for {
				r, _ := http.NewRequest(http.MethodPost, url, bytes.NewReader(payload))
				r.Header = header
				resp, err := client.Do(r)
				if err != nil {
					failed <- err
					return
				}
				resp.Body.Close()
			}
		}()
	}
	return <-failed
}

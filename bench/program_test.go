// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/longshore-go/longshore/bench/workload"
	"github.com/longshore-go/longshore/internal/base/childproc"
)

// A consumerProgram runs package workload in a child process, so that its CPU time and memory
// can be measured separately.
type consumerProgram struct {
	s     *sample
	pid   int
	lines *bufio.Scanner
	log   string // the path of the program's standard error output
}

// startConsumer runs a program until the sample ends.
func (s *sample) startConsumer(path string, args ...string) *consumerProgram {
	cmd := exec.CommandContext(s.ctx, path, args...)
	cmd.Dir, cmd.WaitDelay = s.TempDir(), time.Minute
	log, err := os.Create(filepath.Join(cmd.Dir, "log"))
	s.check(err)
	defer log.Close()
	cmd.Stderr, cmd.SysProcAttr = log, childproc.Attributes()
	s.Cleanup(childproc.Pin())
	out := s.spawn(cmd)
	return &consumerProgram{s: s, pid: cmd.Process.Pid, lines: bufio.NewScanner(out), log: log.Name()}
}

// asJSON encodes a program's argument.
func (s *sample) asJSON(v any) string {
	text, err := json.Marshal(v)
	s.check(err)
	return string(text)
}

// await waits for an output line that starts with word, and returns the rest of the line.
func (p *consumerProgram) await(word string) string {
	for p.lines.Scan() {
		if rest, ok := strings.CutPrefix(p.lines.Text(), word); ok {
			return rest
		}
	}
	log, _ := os.ReadFile(p.log)
	p.s.Fatalf("the consumer ended before %q: %v; its log ends with:\n%s", word, context.Cause(p.s.ctx), log[max(len(log)-2000, 0):])
	return ""
}

// read waits for a line, and returns the time and the CPU time at that point.
func (p *consumerProgram) read(word string) reading {
	p.await(word)
	return p.s.read(withPlugins(p.pid))
}

// finish waits for the last message. It returns the median and p99 latency of messages that did not fail.
func (p *consumerProgram) finish(ordered bool) (median, p99 time.Duration) {
	var overtakes int
	_, err := fmt.Sscan(p.await(workload.Done), &median, &p99, &overtakes)
	p.s.check(err)
	if ordered && overtakes > 0 {
		p.s.Fatalf("%d messages succeeded after a later one with their key", overtakes)
	}
	return median, p99
}

// reportWaits waits for the last message, and reports the latency of messages that did not fail.
func (p *consumerProgram) reportWaits(ordered bool) {
	median, p99 := p.finish(ordered)
	p.s.ReportMetric(float64(median), "p50-ns")
	p.s.ReportMetric(float64(p99), "p99-ns")
}

// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// A meter measures throughput and CPU time over a sample's messages. The first
// tenth is warm-up.
type meter struct {
	s          *sample
	size       int
	count      atomic.Int64
	pids       func() []int
	start, end chan reading
}

type reading struct {
	at  time.Time
	cpu time.Duration
}

func (s *sample) meter(size int) *meter {
	return &meter{s: s, size: size, pids: sync.OnceValue(measuredPIDs), start: make(chan reading, 1), end: make(chan reading, 1)}
}

func (m *meter) warmUp() int { return max(m.s.n/10, 2) }

// add counts one message. It is safe for concurrent use.
func (m *meter) add(payload []byte) {
	if len(payload) != m.size {
		m.s.abort(fmt.Errorf("got a payload of %d bytes, want %d", len(payload), m.size))
	}
	m.pids() // the first call is slow, so make it before the timing starts
	switch int(m.count.Add(1)) {
	case m.warmUp():
		m.start <- m.read()
	case m.s.n:
		m.end <- m.read()
	}
}

// read returns the time, and the CPU time of this process and its plugins.
func (m *meter) read() reading { return m.s.read(m.pids()) }

func (s *sample) read(pids []int) reading {
	r := reading{at: time.Now()}
	for _, pid := range pids {
		cpu, err := cpuTime(pid)
		if err != nil {
			s.abort(fmt.Errorf("read CPU time of process %d: %w", pid, err))
		}
		r.cpu += cpu
	}
	return r
}

// cpuTime returns the CPU time of a Linux process.
func cpuTime(pid int) (time.Duration, error) {
	var t unix.Timespec
	err := unix.ClockGettime(int32(^pid<<3|2), &t) // the clock id that clock_getcpuclockid(3) returns
	return time.Duration(t.Nano()), err
}

// report waits for the last message and reports the result.
func (m *meter) report() {
	var end reading
	select {
	case end = <-m.end:
	case <-m.s.ctx.Done():
	}
	if err := context.Cause(m.s.ctx); err != nil {
		m.s.Fatalf("after %d of %d messages: %v", m.count.Load(), m.s.n, err)
	}
	m.s.reportRate(m.s.n-m.warmUp(), <-m.start, end)
}

// reportRate reports the rate and the CPU time of n messages between two readings.
func (s *sample) reportRate(n int, start, end reading) {
	s.ReportMetric(float64(n)/end.at.Sub(start.at).Seconds(), "msg/s")
	if end.cpu > 0 {
		s.ReportMetric(float64(end.cpu-start.cpu)/float64(n), "cpu-ns/msg")
	}
}

func (s *sample) reportDelays(delays []time.Duration) {
	slices.Sort(delays)
	s.ReportMetric(float64(delays[len(delays)/2]), "p50-ns")
	s.ReportMetric(float64(delays[len(delays)*99/100]), "p99-ns")
}

func measuredPIDs() []int { return withPlugins(os.Getpid()) }

// withPlugins returns the PID of a host, followed by those of its plugins. Brokers and peers are
// excluded. It returns nil on systems other than Linux.
func withPlugins(host int) []int {
	if runtime.GOOS != "linux" {
		return nil
	}
	pids := []int{host}
	files, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, file := range files {
		stat, _ := os.ReadFile(file) // empty if the process has exited
		var pid, parent int
		var state string
		// The kernel truncates program names to 15 bytes.
		if _, err := fmt.Sscanf(string(stat), "%d (longshore-trans) %s %d", &pid, &state, &parent); err == nil && parent == host {
			pids = append(pids, pid)
		}
	}
	return pids
}

// reportPluginMemory reports the peak resident size of the only plugin.
func (s *sample) reportPluginMemory() {
	if runtime.GOOS != "linux" {
		s.Log("plugin memory is measured only on Linux")
		return
	}
	pids := measuredPIDs()
	if len(pids) != 2 {
		s.Fatalf("found %d plugin processes, want 1", len(pids)-1)
	}
	s.ReportMetric(s.peakResident(pids[1]), "plugin-rss-B")
}

// reportMemory reports the peak resident sizes of a process and its plugins, added up. It also reports
// them without the pages of the programs' files, which the system can share and drop.
func (s *sample) reportMemory(host int) {
	var total, files float64
	for _, pid := range withPlugins(host) {
		total += s.peakResident(pid)
		files += s.procField(pid, "status", "RssFile") * 1024
	}
	if total > 0 {
		s.ReportMetric(total, "rss-B")
		s.ReportMetric(total-files, "anon-B")
	}
}

// watchMemory samples the anonymous memory of a host and its only plugin, because Linux does not record
// that peak. report ends the sampling, and reports the peak of each and the peak of their sum.
func (s *sample) watchMemory(prefix string, host int) (report func()) {
	const interval = 5 * time.Millisecond
	if runtime.GOOS != "linux" {
		return func() {}
	}
	var hostPeak, pluginPeak, totalPeak float64
	var sampler sync.WaitGroup
	ctx, stop := context.WithCancel(s.ctx)
	sampler.Go(func() {
		var plugins []int
		for ctx.Err() == nil {
			inHost, inPlugin := anonymousMemory(host), anonymousMemory(plugins...)
			if inPlugin == 0 { // scanning /proc is slow, so do it only until the plugin is found
				plugins = withPlugins(host)[1:]
			}
			hostPeak = max(hostPeak, inHost)
			pluginPeak = max(pluginPeak, inPlugin)
			totalPeak = max(totalPeak, inHost+inPlugin)
			time.Sleep(interval)
		}
	})
	return func() {
		stop()
		sampler.Wait()
		s.ReportMetric(hostPeak, prefix+"host-anon-B")
		s.ReportMetric(pluginPeak, prefix+"plugin-anon-B")
		s.ReportMetric(totalPeak, prefix+"anon-B")
	}
}

// anonymousMemory returns the total anonymous resident memory of Linux processes, in bytes.
func anonymousMemory(pids ...int) (total float64) {
	for _, pid := range pids {
		kib, _ := readProcField(pid, "status", "RssAnon") // 0 if the process has exited
		total += kib * 1024
	}
	return total
}

// peakResident returns a Linux process's peak resident size in bytes.
func (s *sample) peakResident(pid int) float64 { return s.procField(pid, "status", "VmHWM") * 1024 }

// bytesWritten returns how much some Linux processes have written to disks.
func (s *sample) bytesWritten(pids []int) (total float64) {
	for _, pid := range pids {
		total += s.procField(pid, "io", "write_bytes")
	}
	return total
}

// procField returns a number from one of a process's files in /proc.
func (s *sample) procField(pid int, file, field string) float64 {
	value, err := readProcField(pid, file, field)
	s.check(err)
	return value
}

func readProcField(pid int, file, field string) (value float64, err error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(text), field+":")
	_, err = fmt.Sscan(rest, &value)
	return value, err
}

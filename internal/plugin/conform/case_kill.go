// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"os"
	"time"

	"github.com/longshore-go/longshore/internal/base/childproc"
)

func killCases() []Case {
	return []Case{
		{
			ID: "kill/plugin", Section: sectionSupervision,
			Claim:   "After SIGKILL under load, a new process resumes; every message is settled or redelivered unless the profile allows loss.",
			Fix:     "Ack a message at the source only after the host's ACK, or declare that unsettled messages are lost.",
			Applies: ifSubscribes, Needs: needFeed, Run: casePluginKilledUnderLoad,
		},
		{
			ID: "kill/host", Section: sectionParentExit,
			Claim:   "After SIGKILL of the host, the plugin exits within two seconds and unsettled messages are redelivered or lost as the profile declares.",
			Fix:     "Exit when stdin reaches EOF, and leave unsettled messages unacked at the source.",
			Applies: ifSubscribes,
			Needs: func(info *PluginInfo) string {
				if why := info.whyCannotFeed(); why != "" {
					return why
				}
				if info.Describe.GetWantsStdio() && info.Subject.Inject != nil {
					return "an injector that works with a separate host, because the plugin reads the host's stdin"
				}
				return ""
			},
			Run: casePluginExitsWithHost,
		},
	}
}

// casePluginKilledUnderLoad repeatedly kills the plugin while messages flow, then
// checks that none was lost.
func casePluginKilledUnderLoad(t *Trial) {
	const kills, batch = 3, 60
	fed, settled, seen := []string{}, map[string]bool{}, map[string]int{}
	lost := 0 // upper bound on the messages that the profile may lose
	take := func(s *Sub, n int) {
		for _, d := range s.Take(n) {
			seen[d.Key]++
			if len(seen)%3 == 0 {
				continue // leave about every third delivery unsettled
			}
			s.Finish(d)
			settled[d.Key] = true
		}
	}
	for range kills {
		p := t.StartConnected()
		s := p.Subscribe()
		fed = append(fed, t.Feed(p, batch)...)
		take(s, batch/2)
		p.Kill()
		if !t.Info.All(redelivers) {
			lost += batch
		}
	}
	p := t.StartConnected()
	s := p.Subscribe()
	missing := func() (keys []string) {
		for _, k := range fed {
			if !settled[k] {
				keys = append(keys, k)
			}
		}
		return keys
	}
	if lost == 0 {
		first, more := s.TakeKeys(missing())
		for _, d := range first {
			seen[d.Key]++
			s.Finish(d)
		}
		s.Finish(more...)
		for _, d := range more {
			seen[d.Key]++
		}
	}
	duplicates := 0
	for _, n := range seen {
		duplicates += n - 1
	}
	if duplicates > 0 {
		t.Notef("%d of %d messages were delivered more than once over %d kills (%d duplicate deliveries)", duplicates, len(fed), kills, duplicates)
	}
	s.Barrier()
	s.End()
	p.Close()
}

// casePluginExitsWithHost kills a separate host process that has unsettled deliveries.
// It checks that the plugin exits and that the messages are redelivered.
func casePluginExitsWithHost(t *Trial) {
	if t.options.Host == nil {
		t.Skipf("no test host command is available")
	}
	const messages = 12
	acks := 0
	if t.Info.All(acksSingle) {
		acks = messages / 3
	}
	host := t.startTestHost(messages, acks)
	host.nextStatus()
	if t.Subject.Inject != nil {
		t.Feed(nil, messages)
	}
	status := host.nextStatus()
	processes := findProcesses(append([]int{status.PID}, childproc.Descendants(status.PID)...)...)
	killed := time.Now()
	host.kill()
	t.expectExit(processes, killed)
	if !t.Info.All(redelivers) {
		return
	}
	p := t.StartConnected()
	s := p.Subscribe()
	first, more := s.TakeKeys(status.Open)
	for _, d := range first {
		s.Finish(d)
	}
	s.Finish(more...)
	redelivered := 0
	for _, k := range status.Settled {
		for _, d := range more {
			if d.Key == k {
				redelivered++
			}
		}
	}
	if redelivered > 0 {
		t.Notef("%d of %d acked messages were redelivered: the host was killed before the acks reached the source", redelivered, len(status.Settled))
	}
	s.Barrier()
	s.End()
	p.Close()
}

// findProcesses returns handles of processes. Windows reuses an id soon after its process has exited, but
// not while a handle is open.
func findProcesses(pids ...int) (found []*os.Process) {
	for _, pid := range pids {
		if p, err := os.FindProcess(pid); err == nil {
			found = append(found, p)
		}
	}
	return found
}

func killAll(processes []*os.Process) {
	for _, p := range processes {
		_ = p.Kill() // it may have exited already
	}
}

// expectExit checks that the processes exit within exitTimeout, counted from the given
// time. It fails the case and kills them if they do not.
func (t *Trial) expectExit(processes []*os.Process, since time.Time) {
	const pollInterval = 5 * time.Millisecond
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for {
		var running []int
		for _, p := range processes {
			if childproc.Alive(p.Pid) {
				running = append(running, p.Pid)
			}
		}
		if len(running) == 0 {
			return
		}
		if limit := scaleByLoad(exitTimeout); time.Since(since) > limit {
			t.failf(fixExit, "%v after the host exited, the plugin or one of its children is still running: %v", limit, running)
			killAll(processes)
			return
		}
		select {
		case <-tick.C:
		case <-t.Ctx.Done():
			return
		}
	}
}

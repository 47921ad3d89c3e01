// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// testHostLifetime is how long the test host waits to be killed.
const testHostLifetime = 2 * time.Minute

// testHostConfig is the JSON that the test host reads from stdin.
type testHostConfig struct {
	Path         string          `json:"path"`
	Env          []string        `json:"env,omitempty"`
	Settings     json.RawMessage `json:"settings"`
	Options      json.RawMessage `json:"options,omitempty"`
	Send         json.RawMessage `json:"send,omitempty"`
	Subscription string          `json:"subscription"`
	Destination  string          `json:"destination"`
	Word         string          `json:"word"` // the Trial.ID that replaces {case}
	Stdio        bool            `json:"stdio,omitempty"`
	Publishes    bool            `json:"publishes,omitempty"` // the test host publishes the messages; otherwise the suite injects them
	Messages     int             `json:"messages"`
	Settle       int             `json:"settle"` // number of messages to ack
	Wait         time.Duration   `json:"wait"`
}

// testHostStatus is a line of the test host's output. The first line says that the host
// has subscribed, and the second lists its deliveries.
type testHostStatus struct {
	Subscribed bool     `json:"subscribed,omitempty"`
	PID        int      `json:"pid,omitempty"` // the plugin's process id
	Settled    []string `json:"settled,omitempty"`
	Open       []string `json:"open,omitempty"`
	Faults     []string `json:"faults,omitempty"`
}

// HostMain runs the test host, which the suite kills to simulate a host crash. It reads
// its configuration from in, receives messages, reports them on out and waits to be
// killed. It returns only on failure.
func HostMain(ctx context.Context, in io.Reader, out io.Writer) error {
	var config testHostConfig
	if err := json.NewDecoder(in).Decode(&config); err != nil {
		return fmt.Errorf("read the test host's instructions: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, testHostLifetime)
	defer cancel()
	s := Subject{Path: config.Path, Env: config.Env, Subscription: config.Subscription, Destination: config.Destination, Wait: config.Wait}.withDefaults()
	t := newTrial(ctx, s, Options{}, config.Word)
	t.Settings, t.Options, t.SendOptions = config.Settings, config.Options, config.Send
	t.Info = &PluginInfo{
		Subject: s, Describe: &transportpb.DescribeResponse{WantsStdio: config.Stdio},
		Profiles: []core.Capabilities{{}}, Publishing: &core.Publishing{},
	}
	enc := json.NewEncoder(out)
	defer t.tearDown()
	defer func() {
		if p := recover(); p != nil {
			if _, ok := p.(stopTrial); !ok {
				panic(p)
			}
			_ = enc.Encode(testHostStatus{Faults: t.failures}) // the process is about to exit anyway
		}
	}()
	p := t.StartConnected()
	sub := p.Subscribe()
	if err := enc.Encode(testHostStatus{Subscribed: true}); err != nil {
		return err
	}
	if config.Publishes {
		t.Feed(p, config.Messages)
	}
	status := testHostStatus{PID: p.PID()}
	ds := sub.Take(config.Messages)
	for i, d := range ds {
		if i >= config.Settle {
			status.Open = append(status.Open, d.Key)
			continue
		}
		sub.MustSettle(d, core.VerdictAck)
		status.Settled = append(status.Settled, d.Key)
	}
	status.Faults = t.failures
	if err := enc.Encode(status); err != nil {
		return err
	}
	<-ctx.Done()
	return fmt.Errorf("the test host was not killed within %v", testHostLifetime)
}

// testHost is the suite's handle on a process that runs HostMain.
type testHost struct {
	t     *Trial
	cmd   *exec.Cmd
	lines *bufio.Scanner
	once  sync.Once
}

// startTestHost starts a host that subscribes and receives n messages. It acks the
// given number of them, starting with the first.
func (t *Trial) startTestHost(n, acks int) *testHost {
	command, err := t.options.Host()
	if err != nil {
		t.abortf(fixEnvironment, "no test host is available: %v", err)
	}
	config, err := json.Marshal(testHostConfig{
		Path: t.Subject.Path, Env: t.Subject.Env, Settings: t.Settings, Options: t.Options, Send: t.SendOptions,
		Subscription: t.Subscription(), Destination: t.Destination(), Word: t.ID, Stdio: t.Info.Describe.GetWantsStdio(),
		Publishes: t.Subject.Inject == nil, Messages: n, Settle: acks, Wait: t.Subject.Wait,
	})
	if err != nil {
		t.abortf(fixSuite, "encode the test host's instructions: %v", err)
	}
	h := &testHost{t: t, cmd: exec.CommandContext(t.Ctx, command[0], command[1:]...)}
	h.cmd.Stderr = nil
	h.cmd.SysProcAttr = ownGroup()
	in, err := h.cmd.StdinPipe()
	if err == nil {
		var out io.ReadCloser
		if out, err = h.cmd.StdoutPipe(); err == nil {
			h.lines = bufio.NewScanner(out)
			h.lines.Buffer(nil, frame.MaxControl)
			err = h.cmd.Start()
		}
	}
	if err != nil {
		t.abortf(fixEnvironment, "start the test host: %v", err)
	}
	t.cleanup(h.kill)
	if _, err := in.Write(config); err != nil {
		t.abortf(fixEnvironment, "send instructions to the test host: %v", err)
	}
	_ = in.Close()
	return h
}

func (h *testHost) nextStatus() testHostStatus {
	type line struct {
		word testHostStatus
		err  error
	}
	result := make(chan line, 1)
	go func() {
		var l line
		if h.lines.Scan() {
			l.err = json.Unmarshal(h.lines.Bytes(), &l.word)
		} else if l.err = h.lines.Err(); l.err == nil {
			l.err = io.EOF
		}
		result <- l
	}()
	ctx, cancel := h.t.stepContext()
	defer cancel()
	select {
	case l := <-result:
		for _, f := range l.word.Faults {
			h.t.failf("", "in the test host: %s", f)
		}
		if l.err != nil || len(l.word.Faults) > 0 {
			h.t.abortf(fixCrash, "the test host exited early: %v", l.err)
		}
		return l.word
	case <-ctx.Done():
		h.t.abortf(fixCrash, "the test host did not respond for %v", h.t.Subject.Wait)
	}
	return testHostStatus{}
}

// kill kills the test host and reaps it, which orphans its plugin.
func (h *testHost) kill() {
	h.once.Do(func() {
		_ = h.cmd.Process.Signal(os.Kill) // it may have exited already
		_ = h.cmd.Wait()                  // the error only reports the kill
	})
}

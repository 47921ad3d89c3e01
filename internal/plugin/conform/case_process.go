// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

func processCases() []Case {
	return append([]Case{
		{
			ID: "process/cookie", Section: sectionEnvironment,
			Claim: "Without the handshake cookie, the plugin prints an explanation and exits with status 1.",
			Fix:   "Check LONGSHORE_PLUGIN at startup. If it is wrong, print one line of explanation and exit with status 1.",
			Run:   caseWrongCookie,
		},
		{
			ID: "process/protocol-older", Section: sectionHandshake,
			Claim: "If the host supports only older protocols, the plugin prints an explanation and exits with status 1.",
			Fix:   "Check that PLUGIN_PROTOCOL_VERSIONS includes 1. If not, print one line of explanation and exit with status 1.",
			Run:   caseOlderHostProtocol,
		},
		{
			ID: "process/protocol-newer", Section: sectionHandshake,
			Claim: "If the host also supports newer protocols, the plugin selects version 1 and " + listenClaim,
			Fix:   "Read PLUGIN_PROTOCOL_VERSIONS as a comma-separated list, " + listenFix,
			Run:   caseNewerHostProtocol,
		},
		{
			ID: "process/stdout", Section: sectionHandshake,
			Claim: "The plugin prints nothing to stdout after the handshake.",
			Fix:   "Write all logs to stderr, including those of client libraries.",
			Run:   caseNoStdoutAfterHandshake,
		},
		{
			ID: "process/long-log-line", Section: sectionLog,
			Claim: "Settings, names and reasons of 100 KiB do not crash or hang the plugin, or break its log records.",
			Fix:   "Accept or refuse long strings without crashing, and shorten log values before encoding the record as JSON.",
			Run:   caseLongStrings,
		},
		{
			ID: "process/signals", Section: sectionSignals,
			Claim: "The plugin ignores SIGINT, SIGTERM, SIGHUP and SIGPIPE while stdin is open.",
			Fix:   "Ignore SIGINT, SIGTERM, SIGHUP and SIGPIPE from startup, and exit only when stdin reaches EOF.",
			Run:   caseIgnoresSignals,
		},
		{
			ID: "process/beats", Section: sectionSupervision,
			Claim: "Heartbeats are answered while idle, during calls and under load.",
			Fix:   fixHeartbeat,
			Run:   caseAnswersHeartbeats,
		},
		{
			ID: "process/link", Section: sectionSupervision,
			Claim: "A plugin that declares link states reports when it is connected.",
			Fix:   "Send a link state on the Supervise stream once connected, or do not declare link_states.",
			Applies: func(info *PluginInfo) string {
				if !info.Describe.GetLinkStates() {
					return "the plugin does not report link states"
				}
				return ""
			},
			Run: caseReportsLinkUp,
		},
		{
			ID: "process/stdio-flags", Section: sectionStdio,
			Claim: "The plugin does not set O_NONBLOCK on the host's standard input and output, which a shell shares.",
			Fix:   "Leave descriptors 3 and 4 in blocking mode, and call poll before reading or writing.",
			Applies: func(info *PluginInfo) string {
				if !info.Describe.GetWantsStdio() {
					return "the plugin does not use the host's stdin and stdout"
				}
				return ""
			},
			ReadsProcfs: true,
			Run:         caseStdioStaysBlocking,
		},
	}, parentExitCases()...)
}

// startupRefusalTimeout is how long a plugin may take to exit when the host's cookie or
// protocol version is wrong.
const startupRefusalTimeout = 5 * time.Second

func caseWrongCookie(t *Trial) {
	t.expectStartupRefusal("with a wrong cookie", t.startRaw("conform", "1"))
	t.expectStartupRefusal("with an empty cookie", t.startRaw("", "1"))
}

func caseOlderHostProtocol(t *Trial) {
	t.expectStartupRefusal("for a host that speaks protocol version 0 only", t.startRaw(handshake.CookieValue, "0"))
}

// expectStartupRefusal checks that the plugin prints an explanation, but no handshake,
// and exits with status 1.
func (t *Trial) expectStartupRefusal(how string, raw *rawProcess) {
	limit := scaleByLoad(startupRefusalTimeout)
	start := time.Now()
	if raw.handshakeWithin(limit) != nil {
		t.Errorf("when started %s, the plugin still printed a handshake; %s", how, raw.describeOutput())
		return
	}
	if !raw.waitExit(limit - time.Since(start)) {
		t.Errorf("when started %s, the plugin did not exit within %v; %s", how, limit, raw.describeOutput())
		raw.checkExitOnEOF()
		return
	}
	if code := raw.cmd.ProcessState.ExitCode(); code != 1 {
		t.Errorf("when started %s, the plugin ended with %s instead of exit status 1; %s", how, raw.exitStatus(), raw.describeOutput())
	}
	stdout, stderr := raw.output()
	switch n := len(stdout) + len(stderr); {
	case n == 0:
		t.Errorf("when started %s, the plugin printed no explanation", how)
	case n > 1:
		t.Notef("when started %s, the plugin printed %d lines; one is enough", how, n)
	}
}

// caseNewerHostProtocol starts the plugin as if the host supported protocol versions 1
// and 2. The plugin must select version 1.
func caseNewerHostProtocol(t *Trial) {
	for _, versions := range []string{"1,2", "2,1"} {
		raw := t.startRaw(handshake.CookieValue, versions)
		fields := raw.awaitHandshake()
		if fields == nil {
			t.Errorf("the plugin printed no handshake for a host with protocol versions %s; %s", versions, raw.describeOutput())
			continue
		}
		for i, want := range []struct{ value, is string }{
			{"1", "handshake version"}, {"1", "protocol version"}, {handshake.Network(), "network"}, {}, {"grpc", "RPC type"},
		} {
			if i == 3 {
				continue
			}
			if i >= len(fields) || fields[i] != want.value {
				t.Errorf("for a host with protocol versions %s, the plugin printed the handshake %q; field %d (%s) must be %q", versions, strings.Join(fields, "|"), i+1, want.is, want.value)
			}
		}
		if hasCertificate := len(fields) > 5 && fields[5] != ""; hasCertificate != handshake.MutualTLS() {
			t.Errorf("for a host with protocol versions %s, the plugin printed the handshake %q; field 6 (certificate) must be %s", versions, strings.Join(fields, "|"), wantedCertificate)
		}
		if problem := raw.socketProblem(fields[3]); problem != "" {
			t.Errorf("the handshake's socket %s is not allowed: %s", fields[3], problem)
		}
		raw.checkExitOnEOF()
	}
}

// caseNoStdoutAfterHandshake watches stdout from startup to shutdown, with debug
// logging on.
func caseNoStdoutAfterHandshake(t *Trial) {
	const rounds, messages = 3, 20
	defer func() { // also runs if the case ends early
		if lines := t.log.stdoutLines(); len(lines) > 0 {
			t.Errorf("the plugin printed to stdout after the handshake: %q", abbreviate(lines))
		}
	}()
	p := t.StartConnected()
	p.SetLogLevel("debug")
	tr := t.startTraffic(p)
	for range rounds {
		tr.roundTrip(messages)
	}
	tr.stop()
	p.Close()
}

// caseStdioStaysBlocking checks that descriptors 3 and 4 are in blocking mode after
// startup, after Connect and after traffic.
func caseStdioStaysBlocking(t *Trial) {
	check := func(p *Process, when string) {
		for fd, name := range map[int]string{handshake.StdinFD: "input", handshake.StdoutFD: "output"} {
			if set, known := isNonblocking(p.PID(), fd); known && set {
				t.Errorf("O_NONBLOCK is set on descriptor %d, the host's standard %s, %s; this affects every process that shares it", fd, name, when)
			}
		}
	}
	p := t.Start()
	check(p, "after startup")
	p.CloseStdin()
	p = t.StartConnected()
	tr := t.startTraffic(p)
	check(p, "once it is connected")
	tr.roundTrip(20)
	check(p, "after traffic")
	tr.stop()
	p.Close()
}

// caseAnswersHeartbeats sends a heartbeat at each stage of the plugin's lifecycle.
func caseAnswersHeartbeats(t *Trial) {
	const messages = 500
	p := t.StartConfigured()
	ping := func(when string) {
		if !p.Ping() {
			t.Fatalf("a heartbeat sent %s was not answered within %v; a host would kill the plugin as hung", when, scaleByLoad(heartbeatTimeout))
		}
	}
	ping("after Configure")
	p.Inspect(t.InspectRequest())
	var calls sync.WaitGroup
	var err error
	calls.Go(func() {
		ctx, cancel := t.stepContext()
		defer cancel()
		err = p.connect(ctx)
	})
	ping("during Connect")
	calls.Wait()
	if err != nil {
		t.abortf(fixCall, "Connect failed with settings that connected earlier: %v", err)
	}
	var opened *Sub
	if t.Info.whyCannotSubscribe() == "" {
		s, err := p.beginSubscribe(t.registration())
		if err != nil {
			t.abortf(fixCall, "the Subscribe stream could not be opened: %v", err)
		}
		ping("while a subscription was opening")
		if !s.waitFor(func() bool { return s.started || s.streamDone }) || !s.started {
			t.abortf(fixStarted, "the plugin did not answer Subscribe with a started message%s", s.stateSuffix())
		}
		s.Credit(defaultWindowMessages, defaultWindowBytes)
		opened = s
		ping("while a subscription was waiting for messages")
	}
	if opened != nil {
		opened.End()
	}
	tr := t.startTraffic(p)
	tr.roundTrip(1)
	if tr.sub != nil {
		tr.sub.Barrier()
	}
	ping("while a subscription was idle after its backlog")
	wait := func() []string { return nil }
	if tr.sub != nil {
		wait = t.feedAsync(p, t.Messages(t.feedTarget(), messages, 0))
	}
	ping("during a burst of messages")
	keys := wait()
	tr.receive(keys)
	tr.stop()
	p.heartbeats.mu.Lock()
	if problem := p.heartbeats.badReply; problem != "" {
		t.Errorf("invalid heartbeat reply: %s", problem)
	}
	p.heartbeats.mu.Unlock()
	p.Close()
}

func caseReportsLinkUp(t *Trial) {
	p := t.StartConnected()
	up := func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		n := len(p.linkStates)
		return n > 0 && p.linkStates[n-1].GetUp()
	}
	if !p.waitUpTo(t.Subject.Wait, up) {
		p.mu.Lock()
		reports := fmt.Sprint(p.linkStates)
		p.mu.Unlock()
		t.Errorf("the plugin did not report its link as up within %v of a successful Connect; it reported %s", t.Subject.Wait, reports)
	}
	p.Close()
}

// longStringSize exceeds the usual size of a line buffer.
const longStringSize = 100 << 10

// caseLongStrings sends very long setting names, subscription and destination names,
// and reject reasons.
func caseLongStrings(t *Trial) {
	for _, prefix := range []string{`{"@`, `{ "@`, `{"level`, `{"message`} {
		t.log.forbid(process.RawStderrMessage + " line=" + prefix) // the host logs a line that is not valid JSON with this prefix
	}
	long := strings.Repeat("long", longStringSize/len("long"))
	p := t.Start()
	p.SetLogLevel("debug")
	if forbidsUnknown(t.Info.settingsSchema().root) {
		settings := mutate(t.settingsObject(), mutation{apply: func(o map[string]any) { o[long] = true }})
		p.expectInvalid(settings, fmt.Sprintf("settings with an unknown field whose name has %d KiB", longStringSize>>10))
	}
	if fault := p.Configure(t.Settings); fault != nil {
		t.abortf(fixConfigure, "Configure rejected settings that it accepted earlier: %v", fault)
	}
	req := t.InspectRequest()
	for _, r := range req.GetRegistrations() {
		r.Name += long
	}
	for _, d := range req.GetDestinations() {
		d.Name += long
	}
	ctx, cancel := t.stepContext()
	_, err := p.link.Inspect(ctx, req)
	cancel()
	if fault := new(core.Fault); err != nil && !errors.As(err, &fault) {
		t.Fatalf("Inspect failed on names of %d KiB with %v; it must accept them or return a finding", longStringSize>>10, err)
	}
	p.Inspect(t.InspectRequest())
	p.Connect()
	if t.Info.whyCannotSubscribe() == "" {
		r := t.registration()
		r.Name += long
		s, err := p.open(r)
		switch {
		case p.hasExited():
			t.Fatalf("the plugin exited on a subscription name of %d KiB (%v); it must accept or refuse the name", longStringSize>>10, p.proc.Exit())
		case err == nil:
			s.End()
		case isTimeout(err):
			t.Errorf("a subscription with a name of %d KiB was neither opened nor refused within %v", longStringSize>>10, t.Subject.Wait)
		}
	}
	tr := t.startTraffic(p)
	if t.Info.Publishing != nil {
		ms := t.Messages(t.Destination()+long, 1, 0)
		p.Publisher().PublishAndWait(Outgoing(ms...)...)
	}
	keys := tr.send(2)
	if tr.sub != nil {
		first, more := tr.sub.TakeKeys(keys)
		if d := first[keys[0]]; canReject(d.Caps) {
			tr.sub.SettleAndWait(rejectVerdict(d, long))
			delete(first, keys[0])
		}
		for _, d := range first {
			more = append(more, d)
		}
		tr.sub.Finish(more...)
	}
	tr.roundTrip(2)
	tr.stop()
	p.Close()
	if t.log.hasForbidden() {
		t.Errorf("the plugin wrote a malformed log record; each record must be one line of JSON")
	}
}

func rejectVerdict(d *Delivery, reason string) frame.VerdictRun {
	return frame.VerdictRun{First: d.ID, Kind: core.VerdictReject, Reason: reason}
}

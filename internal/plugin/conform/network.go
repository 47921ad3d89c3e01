// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"bytes"
	"slices"
	"time"

	"github.com/longshore-go/longshore/internal/base/backoff"
)

func needBroker(info *PluginInfo) string {
	if info.Subject.Broker == "" {
		return "the broker's address (--broker)"
	}
	return ""
}

func needDisconnect(info *PluginInfo) string {
	if info.Subject.Broker == "" && info.Subject.Disconnect == nil {
		return "a way to drop the plugin's connection (--broker or --disconnect)"
	}
	return ""
}

// ifHasBroker skips plugins without a broker: those that use standard I/O, and those that use files in
// the case's directory and report no link states.
func ifHasBroker(info *PluginInfo) string {
	usesFiles := info.Subject.settingsContain(DirPlaceholder) && !info.Describe.GetLinkStates()
	if (usesFiles || info.Describe.GetWantsStdio()) && needDisconnect(info) != "" {
		return "the plugin has no broker"
	}
	return ""
}

func (s Subject) settingsContain(text string) bool {
	raw, err := encodeObject("settings", s.Settings)
	return err == nil && bytes.Contains(raw, []byte(text))
}

// checkBroker returns an error if Broker is set to an address that the proxy cannot replace. The error
// omits the value, which may be a URL with a password.
func (s Subject) checkBroker() error {
	if s.Broker == "" {
		return nil
	}
	if _, err := parseAddress(s.Broker); err != nil {
		return &SubjectError{Field: "broker", Reason: err.Error(), Fix: "write it like 127.0.0.1:9092"}
	}
	if !s.settingsContain(s.Broker) {
		return &SubjectError{Field: "broker", Reason: "the settings do not contain this address", Fix: "write the same host and port in both"}
	}
	return nil
}

// startProxy makes the trial's plugin processes connect through a proxy of their own. The
// subject's callbacks still reach the broker directly.
func (t *Trial) startProxy() {
	var err error
	if t.proxy, err = startBrokerProxy(t.Ctx, t.Subject.Broker); err != nil {
		t.abortf(fixEnvironment, "could not start a proxy for the broker: %v", err)
	}
	t.cleanup(t.proxy.tcp.Close)
}

// pluginSettings returns the settings, with the proxy's address if the trial has one.
func (t *Trial) pluginSettings() []byte {
	if t.proxy == nil {
		return t.Settings
	}
	return bytes.ReplaceAll(t.Settings, []byte(t.Subject.Broker), []byte(t.proxy.Address()))
}

// disconnect drops the plugin's connection, and lets it reconnect at once.
func (t *Trial) disconnect(p *Process) {
	if t.Subject.Disconnect == nil {
		t.proxy.Cut()
		t.proxy.Restore()
		return
	}
	ctx, cancel := t.stepContext()
	defer cancel()
	if err := t.callHook(ctx, func() error { return t.Subject.Disconnect(ctx, t.place(p, t.Subscription())) }); err != nil {
		t.abortf(fixTestSetup, "could not drop the plugin's connection: %v", err)
	}
}

// loseInFlight calls send, discards what the plugin then writes, and takes the broker down. The
// connection stays up until then, because a plugin that has noticed an outage sends nothing.
func (t *Trial) loseInFlight(send func(), timeout time.Duration) {
	t.proxy.Drop()
	send()
	more := t.poller(timeout)
	for t.proxy.Dropped() == 0 {
		if !more() {
			break
		}
	}
	backoff.Sleep(t.Ctx, min(t.Subject.Quiet, timeout)) // keep discarding, because the first bytes may have been only a heartbeat
	t.proxy.Cut()
}

// probeProxy returns an error if the plugin can reach its broker without the proxy. Cases would
// then pass without an outage.
func probeProxy(t *Trial) error {
	bypassed := &SubjectError{
		Field: "broker", Reason: "the plugin reaches the broker without the suite's proxy",
		Fix: "use a single local broker without TLS, and the address that it advertises",
	}
	p := t.StartConnected()
	defer p.Kill()
	if t.Info.Publishing == nil {
		p.Subscribe() // force a connection, because Connect may do no I/O
		if !t.proxy.Used() {
			return bypassed
		}
		return nil
	}
	c := t.Collect(p)
	ms := t.Messages(t.Destination(), 2, 0)
	p.Publisher().MustPublish(Outgoing(ms[0])...)
	c.Await(Keys(ms[:1]))
	t.proxy.Drop()
	p.Publisher().Publish(Outgoing(ms[1])...)
	backoff.Sleep(t.Ctx, t.Subject.Quiet)
	arrived := slices.ContainsFunc(c.Arrivals(0), func(a Arrival) bool { return a.Key == keyOf(ms[1].Payload) })
	if arrived || !t.proxy.Used() {
		return bypassed
	}
	return nil
}

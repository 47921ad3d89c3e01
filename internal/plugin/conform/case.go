// SPDX-License-Identifier: Apache-2.0

package conform

import "runtime"

// Case tests one requirement of the protocol.
type Case struct {
	ID      string // "area/name", as used in reports and by --run
	Claim   string // the requirement, in one sentence
	Fix     string // what to change in the plugin; added to the first failure
	Section string // heading in docs/internals/protocol.md
	// Applies returns "" if the case applies to the plugin, or else the reason why it
	// does not. If Applies is nil, the case always applies.
	Applies func(info *PluginInfo) string
	// Needs returns "" if the case can run. Otherwise it names the missing part of the
	// test setup, such as an injector.
	Needs     func(info *PluginInfo) string
	Exclusive bool // the case must not run in parallel with any other
	// ReadsProcfs is set if the case reads /proc, which only Linux has.
	ReadsProcfs bool
	// Proxied is set if the case breaks the network. The plugin then connects through a proxy,
	// if Subject.Broker is set.
	Proxied bool
	// Disconnects is set if the case calls Subject.Disconnect, which would disturb other cases.
	Disconnects bool
	// KeepsOrder is set if the case subscribes like a host with KeepOrder.
	KeepsOrder bool
	// SkipsCreate is set if the case starts without its topics or queues.
	SkipsCreate bool
	// ReadsBacklog is set if the case subscribes only after it has published.
	ReadsBacklog bool
	// Names returns any extra topic or queue names that the case uses, so that
	// Subject.Create can create them. It may be nil.
	Names func(t *Trial) []string
	Run   func(t *Trial)
}

// skipped returns the status of a case that cannot run, and the reason. The reason is "" if the case can run.
func (c *Case) skipped(info *PluginInfo) (status Status, reason string) {
	if c.Applies != nil {
		if reason := c.Applies(info); reason != "" {
			return NotApplicable, reason
		}
	}
	switch {
	case c.ReadsProcfs && runtime.GOOS == "windows":
		return NotApplicable, "the case reads /proc, which Windows does not have"
	case c.ReadsProcfs && runtime.GOOS != "linux":
		return NotRun, "needs a system with /proc; this is " + runtime.GOOS
	case c.Needs != nil:
		if missing := c.Needs(info); missing != "" {
			return NotRun, "needs " + missing
		}
	}
	return status, ""
}

// runsAlone reports whether c must not run in parallel with other cases.
func (c *Case) runsAlone(s Subject) bool { return c.Exclusive || c.Disconnects && s.Disconnect != nil }

// Cases returns all cases in report order.
func Cases() []Case {
	var all []Case
	for _, area := range [][]Case{
		lifecycleCases(), settingsCases(), processCases(), creditCases(), settleCases(), unsupportedCases(),
		publishFailureCases(), refusalCases(), optionalCases(), missingDestinationCases(), publishCases(), roundTripCases(),
		orderCases(), queueCases(), unsettledCases(), stopCases(), killCases(), leakCases(),
	} {
		all = append(all, area...)
	}
	return all
}

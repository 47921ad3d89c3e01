// SPDX-License-Identifier: Apache-2.0

package conform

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

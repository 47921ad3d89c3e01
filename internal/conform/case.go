// SPDX-License-Identifier: Apache-2.0

package conform

// Case tests one requirement of the protocol.
type Case struct {
	ID      string // "area/name", as used in reports and by --run
	Claim   string // the requirement, in one sentence
	Fix     string // what to change in the plugin; added to the first failure
	Section string // heading in docs/protocol.md
	// Applies returns "" if the case applies to the plugin, or else the reason why it
	// does not. If Applies is nil, the case always applies.
	Applies func(info *PluginInfo) string
	// Needs names a part of the test setup that the case requires and the subject
	// lacks. It returns "" if the case can run.
	Needs     func(info *PluginInfo) string
	Exclusive bool // run with no other case in parallel
	// ReadsBacklog is set if the case subscribes only after it has published.
	ReadsBacklog bool
	// Names returns the names that the case uses besides the subject's subscription and
	// destination, for Subject.Create. It may be nil.
	Names func(t *Trial) []string
	Run   func(t *Trial)
}

// Cases returns all cases in report order.
func Cases() []Case {
	var all []Case
	for _, area := range [][]Case{
		lifecycleCases(), settingsCases(), processCases(), creditCases(), settleCases(), honestyCases(),
		publishCases(), roundTripCases(), unsettledCases(), stopCases(), killCases(), leakCases(),
	} {
		all = append(all, area...)
	}
	return all
}

// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

func settingsCases() []Case {
	return []Case{
		{
			ID: "settings/unknown-field", Section: sectionCalls,
			Claim: "An unknown setting, nested or not, is refused with a diagnostic that names it.",
			Fix:   "Reject unknown fields at every level in Configure, with an INVALID fault whose diagnostic has a path, a message and a fix.",
			Applies: func(info *PluginInfo) string {
				if len(info.settingsSchema().unknownFields()) == 0 {
					return "the settings schema allows unknown fields"
				}
				return ""
			},
			Run: func(t *Trial) { caseInvalidSettingsRefused(t, jsonSchema.unknownFields) },
		},
		{
			ID: "settings/wrong-type", Section: sectionCalls,
			Claim:   "A setting of the wrong type is refused with a diagnostic that names it.",
			Fix:     "Check types in Configure, and return an INVALID fault whose diagnostic has a path, a message and a fix.",
			Applies: ifHasSettings, Run: func(t *Trial) { caseInvalidSettingsRefused(t, t.wrongTypes) },
		},
		{
			ID: "settings/all-at-once", Section: sectionCalls,
			Claim: "All invalid settings are reported together, one diagnostic per field.",
			Fix:   "Keep validating after the first error, and return one diagnostic for each invalid field.",
			Applies: func(info *PluginInfo) string {
				if s := info.settingsSchema(); len(s.properties(s.root)) == 0 && !forbidsUnknown(s.root) {
					return "the settings schema accepts any object"
				}
				return ""
			},
			Run: caseAllSettingsErrorsReported,
		},
		{
			ID: "settings/missing", Section: sectionCalls,
			Claim: "A missing required setting is refused with a diagnostic that names it.",
			Fix:   "Check required fields in Configure, and return an INVALID fault whose diagnostic has a path, a message and a fix.",
			Applies: func(info *PluginInfo) string {
				if len(info.settingsSchema().missingFields()) == 0 {
					return "no setting is required"
				}
				return ""
			},
			Run: func(t *Trial) { caseInvalidSettingsRefused(t, jsonSchema.missingFields) },
		},
		{
			ID: "settings/options", Section: sectionCalls,
			Claim:   "Inspect reports unknown or mistyped options by name, on the registration or destination that has them.",
			Fix:     "Validate each options object in Inspect, and add a finding with the option's path to that entry's report only.",
			Applies: ifOptionsStrict, Run: caseInvalidOptionsReported,
		},
		{
			ID: "settings/secret-not-logged", Section: sectionLog,
			Claim: "Secrets never appear in logs, diagnostics or errors.",
			Fix:   "Redact secret settings before putting them in logs, faults or diagnostics, even at debug level.",
			Applies: func(info *PluginInfo) string {
				if len(info.settingsSchema().secretPaths()) == 0 {
					return "the settings schema marks no field as a secret"
				}
				return ""
			},
			Run: caseSecretsNotLogged,
		},
	}
}

func (info *PluginInfo) settingsSchema() jsonSchema {
	return parseSchema(info.Describe.GetSettingsSchema())
}

func ifHasSettings(info *PluginInfo) string {
	if s := info.settingsSchema(); len(s.properties(s.root)) == 0 {
		return "the plugin has no settings"
	}
	return ""
}

// settingsObject returns the case's settings as a new map.
func (t *Trial) settingsObject() map[string]any { return decodeObject(t.Settings) }

// decodeObject decodes a JSON object. Empty input gives an empty map.
func decodeObject(raw []byte) map[string]any {
	object := map[string]any{}
	if len(raw) > 0 {
		d := json.NewDecoder(strings.NewReader(string(raw)))
		d.UseNumber()
		_ = d.Decode(&object) // preflight validated the JSON
	}
	return object
}

func (t *Trial) wrongTypes(s jsonSchema) []mutation { return s.wrongTypes(t.settingsObject()) }

// caseInvalidSettingsRefused calls Configure with each invalid variant of the settings,
// and expects a refusal. The same process must then accept the valid settings.
func caseInvalidSettingsRefused(t *Trial, mutations func(jsonSchema) []mutation) {
	p := t.Start()
	all := mutations(t.Info.settingsSchema())
	if len(all) == 0 {
		t.NotApplicablef("the settings schema accepts every invalid value that the suite can generate")
	}
	for _, m := range all {
		p.expectInvalid(mutate(t.settingsObject(), m), fmt.Sprintf("settings in which %s %s", m.path, m.problem), m)
	}
	p.expectValidAccepted()
}

// caseAllSettingsErrorsReported makes as many fields as possible invalid in one call.
func caseAllSettingsErrorsReported(t *Trial) {
	s := t.Info.settingsSchema()
	var all []mutation
	used := map[string]bool{}
	add := func(ws []mutation) {
		for _, m := range ws {
			field, _, _ := strings.Cut(strings.ReplaceAll(m.path, "[", "."), ".")
			if !used[field] {
				used[field] = true
				all = append(all, m)
			}
		}
	}
	add(s.missingFields()[:min(1, len(s.missingFields()))])
	add(s.unknownFields())
	add(s.wrongTypes(t.settingsObject()))
	if forbidsUnknown(s.root) {
		const second = unknownField + "_2"
		all = append(all, mutation{second, "is an unknown field", func(o map[string]any) { o[second] = 1 }})
	}
	p := t.Start()
	p.expectInvalid(mutate(t.settingsObject(), all...), fmt.Sprintf("settings in which %d fields are wrong", len(all)), all...)
	p.expectValidAccepted()
}

// expectInvalid calls Configure with invalid settings and expects a diagnostic for each
// mutation.
func (p *Process) expectInvalid(settings []byte, what string, all ...mutation) {
	ctx, cancel := p.t.stepContext()
	defer cancel()
	r, err := p.link.Configure(ctx, &transportpb.ConfigureRequest{
		Endpoint: "conform", Generation: p.proc.Generation(), Settings: settings, Stdio: p.stdio != nil,
	})
	if err != nil {
		p.t.Fatalf("Configure failed on %s with RPC error %v; report invalid settings in the response's fault instead", what, err)
	}
	fault := convert.ToFault(r.GetFault())
	if fault == nil {
		p.t.Fatalf("Configure accepted %s, want an INVALID fault", what)
	}
	if fault.Code != core.FaultInvalid {
		p.t.Errorf("Configure refused %s with the code %v, want INVALID: %v", what, fault.Code, fault)
	}
	for _, m := range all {
		at := slices.IndexFunc(fault.Diagnostics, func(d core.Diagnostic) bool { return m.matchesPath(d.Path) })
		if at < 0 {
			p.t.Errorf("the setting %s %s, but no diagnostic names it; %s", m.path, m.problem, describePaths(fault.Diagnostics))
			continue
		}
		if d := fault.Diagnostics[at]; d.Message == "" || d.Fix == "" {
			p.t.Errorf("the diagnostic for %s does not say both what is wrong and what to do: %+v", m.path, d)
		}
	}
}

func describePaths(ds []core.Diagnostic) string {
	if len(ds) == 0 {
		return "no paths were reported"
	}
	paths := make([]string, len(ds))
	for i, d := range ds {
		paths[i] = fmt.Sprintf("%q", d.Path)
	}
	return "the reported paths are " + abbreviate(paths)
}

// expectValidAccepted checks that Configure accepts valid settings after invalid ones,
// and then stops the process.
func (p *Process) expectValidAccepted() {
	if p.t.Failed() {
		return // the plugin may have accepted invalid settings
	}
	if fault := p.Configure(p.t.Settings); fault != nil {
		p.t.Errorf("Configure rejected valid settings after rejecting invalid ones: %v", fault)
	}
	p.CloseStdin()
}

// ifOptionsStrict limits a case to plugins with an options schema that forbids unknown
// fields.
func ifOptionsStrict(info *PluginInfo) string {
	sub, pub := parseSchema(info.Describe.GetSubscriptionSchema()), parseSchema(info.Describe.GetPublishSchema())
	if (info.whyCannotSubscribe() == "" && len(sub.unknownFields()) > 0) || (info.whyCannotPublish() == "" && len(pub.unknownFields()) > 0) {
		return ""
	}
	return "the option schemas allow unknown fields"
}

// caseInvalidOptionsReported sends Inspect two entries, one with invalid options and
// one with valid options, in both orders. Only the invalid entry may get a finding.
func caseInvalidOptionsReported(t *Trial) {
	const other = "-other"
	p := t.StartConfigured()
	d := p.Description()
	try := func(kind string, schema, given []byte, addEntry func(req *transportpb.InspectRequest, other bool, options []byte), findings func(*transportpb.InspectResponse, int) []*transportpb.Finding) {
		s := parseSchema(schema)
		for _, m := range append(s.unknownFields(), s.wrongTypes(decodeObject(given))...) {
			bad := mutate(decodeObject(given), m)
			for at := range 2 {
				req := &transportpb.InspectRequest{}
				for i := range 2 {
					options := given
					if i == at {
						options = bad
					}
					addEntry(req, i != at, options)
				}
				in := p.Inspect(req)
				t.expectFinding(kind, m, findings(in, at))
				t.expectNoFinding(kind, m, findings(in, 1-at))
			}
		}
	}
	if t.Info.whyCannotSubscribe() == "" {
		try("subscription", d.GetSubscriptionSchema(), t.Options, func(req *transportpb.InspectRequest, second bool, options []byte) {
			r := newRegistration(uint32(len(req.GetRegistrations())), t.Subscription(), options)
			if second {
				r.Name += other
			}
			req.Registrations = append(req.Registrations, r)
		}, func(in *transportpb.InspectResponse, i int) []*transportpb.Finding {
			return in.GetRegistrations()[i].GetFindings()
		})
	}
	if t.Info.whyCannotPublish() == "" {
		try("destination", d.GetPublishSchema(), t.SendOptions, func(req *transportpb.InspectRequest, second bool, options []byte) {
			target := &transportpb.Target{Name: t.Destination(), Purpose: transportpb.Purpose_PURPOSE_APPLICATION, Options: options}
			if second {
				target.Name += other
			}
			req.Destinations = append(req.Destinations, target)
		}, func(in *transportpb.InspectResponse, i int) []*transportpb.Finding {
			return in.GetDestinations()[i].GetFindings()
		})
	}
	p.CloseStdin()
}

// expectFinding checks that an error finding names the mutated field.
func (t *Trial) expectFinding(kind string, m mutation, findings []*transportpb.Finding) {
	fault := blockingFault(findings)
	if fault == nil {
		t.Errorf("Inspect accepted %s options in which %s %s, want an error finding", kind, m.path, m.problem)
		return
	}
	if !slices.ContainsFunc(fault.Diagnostics, func(d core.Diagnostic) bool { return m.matchesPath(d.Path) }) {
		t.Errorf("Inspect refused %s options in which %s %s, but no finding names that option; %s",
			kind, m.path, m.problem, describePaths(fault.Diagnostics))
	}
}

// expectNoFinding checks that the findings of a valid entry do not name the field that
// was made invalid in another entry.
func (t *Trial) expectNoFinding(kind string, m mutation, findings []*transportpb.Finding) {
	if fault := blockingFault(findings); fault != nil && slices.ContainsFunc(fault.Diagnostics, func(d core.Diagnostic) bool { return m.matchesPath(d.Path) }) {
		t.Errorf("Inspect refused a valid %s because another one has invalid options: %v", kind, fault)
	}
}

const (
	// Secrets of up to maxIgnoredSecretLen bytes are not searched for, because short
	// strings can appear in a log by chance.
	maxIgnoredSecretLen = 5

	// fakeSecretTimeout limits Connect with made-up credentials, which will probably
	// fail.
	fakeSecretTimeout = 2 * time.Second
)

// caseSecretsNotLogged searches logs and faults for secrets. It uses made-up secrets to
// provoke errors, and then the real ones for a normal run.
func caseSecretsNotLogged(t *Trial) {
	s := t.Info.settingsSchema()
	fakeSecret := "hush-" + t.ID
	t.log.forbid(fakeSecret)
	withFakes := t.settingsObject()
	for i, path := range s.secretPaths() {
		if realSecret, ok := stringAt(t.settingsObject(), path); ok && len(realSecret) > maxIgnoredSecretLen {
			t.log.forbid(realSecret)
		}
		setStringAt(withFakes, path, fmt.Sprintf("%s-%d", fakeSecret, i))
	}
	checkNoSecret := func(source string, text string) {
		if strings.Contains(text, fakeSecret) {
			t.Errorf("%s contains the value of a secret setting", source)
		}
	}
	// Provoke two errors: Configure with an unknown field, and then Connect with the
	// made-up secrets if Configure accepts them.
	p := t.Start()
	p.SetLogLevel("debug")
	refused := maps.Clone(withFakes)
	refused[unknownField] = true
	for _, settings := range []map[string]any{refused, withFakes} {
		if fault := p.Configure(mutate(settings)); fault != nil {
			checkNoSecret("a fault of Configure", fmt.Sprintf("%v %+v", fault, fault.Diagnostics))
			continue
		}
		ctx, cancel := context.WithTimeout(t.Ctx, fakeSecretTimeout)
		if err := p.connect(ctx); err != nil {
			checkNoSecret("an error of Connect", err.Error())
		}
		cancel()
		break
	}
	p.CloseStdin()
	t.saveResume(nil) // drop resume state from the made-up credentials

	p = t.Start()
	p.SetLogLevel("debug")
	if fault := p.Configure(t.Settings); fault != nil {
		t.abortf(fixConfigure, "Configure rejected settings that it accepted earlier: %v", fault)
	}
	p.Inspect(t.InspectRequest())
	p.Connect()
	tr := t.startTraffic(p)
	tr.roundTrip(1)
	tr.stop()
	p.Close()
	if t.log.hasForbidden() {
		t.Errorf("the plugin's log contains the value of a secret setting")
	}
}

func stringAt(object map[string]any, path []string) (string, bool) {
	for _, name := range path[:len(path)-1] {
		object, _ = object[name].(map[string]any)
	}
	text, ok := object[path[len(path)-1]].(string)
	return text, ok
}

// setStringAt sets the string at path in object. It copies nested objects before
// changing them.
func setStringAt(object map[string]any, path []string, text string) {
	for _, name := range path[:len(path)-1] {
		inner, _ := object[name].(map[string]any)
		inner = maps.Clone(inner)
		if inner == nil {
			inner = map[string]any{}
		}
		object[name] = inner
		object = inner
	}
	object[path[len(path)-1]] = text
}

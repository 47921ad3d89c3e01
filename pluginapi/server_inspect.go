// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// inspectedCapabilities holds the capabilities from the last Inspect. Subscriptions and
// publishes are checked against them.
type inspectedCapabilities struct {
	profiles map[uint32][]core.Capabilities // by registration id
	targets  map[string]core.Publishing     // by destination name
}

// Inspect returns the capabilities of the registrations and destinations. Entries whose
// options fail schema validation get findings from the SDK. The transport inspects the
// others, so that one response reports all problems.
func (s *server) Inspect(ctx context.Context, r *transportpb.InspectRequest) (*transportpb.InspectResponse, error) {
	if err := s.lockLifecycle(ctx, "inspect"); err != nil {
		return nil, err
	}
	defer s.unlockLifecycle()
	s.mu.Lock()
	d, endpoint, closed := s.description, s.endpoint, s.closed
	s.mu.Unlock()
	switch {
	case closed:
		return nil, closedFault("inspect")
	case endpoint == nil:
		return nil, outOfOrderFault("inspect", "call configure first")
	}
	call := newInspectCall(d, r)
	var inspection Inspection
	if f := guard.Transport(s.log, "Inspect", func() { inspection = endpoint.Inspect(call.usage) }); f != nil {
		return nil, f
	}
	c := inspectionValidator{subject: "Inspect of transport " + d.spec.Name, spec: &d.spec}
	if f := c.check(call.usage, inspection); f != nil {
		return nil, f
	}
	resp, decl := call.response(inspection)
	s.mu.Lock()
	s.inspected = decl
	s.mu.Unlock()
	return resp, nil
}

// inspectCall converts one Inspect request to the [Usage] that the transport sees, and
// converts the transport's result to the response. Their indexes differ because the
// Usage omits entries with invalid options.
type inspectCall struct {
	usage                Usage
	hostIDs              []uint32 // the host's id for each element of usage.Registrations
	hostIndexes          []int    // the index in the host's request of each destination in usage
	request              *transportpb.InspectRequest
	invalidRegistrations map[int][]Finding // findings about options, by index in the request
	invalidDestinations  map[int][]Finding // findings about options, by index in the request
}

func newInspectCall(d *description, r *transportpb.InspectRequest) *inspectCall {
	call := &inspectCall{request: r, invalidRegistrations: map[int][]Finding{}, invalidDestinations: map[int][]Finding{}}
	usageIndex := make(map[uint32]uint32) // maps the host's id to the index in usage
	for i, p := range r.GetRegistrations() {
		reg, diags := d.parseRegistration(p)
		if len(diags) > 0 {
			call.invalidRegistrations[i] = findingsFromDiagnostics(diags)
			continue
		}
		reg.ID = uint32(len(call.hostIDs))
		usageIndex[p.GetId()] = reg.ID
		call.hostIDs = append(call.hostIDs, p.GetId())
		call.usage.Registrations = append(call.usage.Registrations, reg)
	}
	for i, p := range r.GetDestinations() {
		options, diags := d.spec.Publish.parseOptions(append([]byte(nil), p.GetOptions()...))
		if len(diags) > 0 {
			call.invalidDestinations[i] = findingsFromDiagnostics(diags)
			continue
		}
		t := Target{Name: p.GetName(), Purpose: purposeFromProto(p.GetPurpose()), Options: options}
		for _, id := range p.GetFor() {
			if m, ok := usageIndex[id]; ok {
				t.For = append(t.For, m)
			}
		}
		call.hostIndexes = append(call.hostIndexes, i)
		call.usage.Destinations = append(call.usage.Destinations, t)
	}
	return call
}

func (d *description) parseRegistration(p *transportpb.Registration) (Registration, []Diagnostic) {
	options, diags := d.spec.Subscription.parseOptions(append([]byte(nil), p.GetOptions()...))
	return Registration{
		ID:         p.GetId(),
		Name:       p.GetName(),
		Options:    options,
		Attempts:   p.GetAttempts(),
		DeadLetter: p.GetDeadLetter(),
		RetryTo:    p.GetRetryTo(),
		Backoff:    time.Duration(p.GetBackoff()),
		Elapsed:    time.Duration(p.GetElapsed()),
		Batch:      p.GetBatch(),
		Decoded:    p.GetDecoded(),
		Workers:    int(p.GetWorkers()),
		MaxWindow:  int(p.GetMaxWindow()),
		KeepOrder:  p.GetKeepOrder(),

		KeepsDeadLetters: p.GetKeepsDeadLetters(),
	}, diags
}

func purposeFromProto(p transportpb.Purpose) Purpose {
	if p < 0 || p > transportpb.Purpose(PurposeReply) {
		return PurposeUnspecified
	}
	return Purpose(p)
}

func findingsFromDiagnostics(diags []Diagnostic) []Finding {
	fs := make([]Finding, len(diags))
	for i, d := range diags {
		fs[i] = Finding{Option: d.Path, Message: d.Message, Fix: d.Fix}
	}
	return fs
}

// response builds the Inspect response, translating the transport's ids and indexes to
// the host's. It also returns the capabilities that the inspection declares.
func (call *inspectCall) response(inspection Inspection) (*transportpb.InspectResponse, *inspectedCapabilities) {
	decl := &inspectedCapabilities{
		profiles: make(map[uint32][]core.Capabilities, len(call.hostIDs)),
		targets:  make(map[string]core.Publishing, len(call.hostIndexes)),
	}
	m := &transportpb.InspectResponse{
		Registrations: make([]*transportpb.RegistrationReport, len(call.request.GetRegistrations())),
		Destinations:  make([]*transportpb.TargetReport, len(call.request.GetDestinations())),
		Findings:      findingsToProto(inspection.Findings),
		Risks:         risksToProto(inspection.Findings),
	}
	for i, fs := range call.invalidRegistrations {
		m.Registrations[i] = &transportpb.RegistrationReport{Findings: findingsToProto(fs)}
	}
	for i, fs := range call.invalidDestinations {
		m.Destinations[i] = &transportpb.TargetReport{Findings: findingsToProto(fs)}
	}
	next := 0
	for i := range m.Registrations {
		if m.Registrations[i] != nil {
			continue
		}
		r := inspection.Registrations[next]
		decl.profiles[call.hostIDs[next]] = r.Profiles
		m.Registrations[i] = &transportpb.RegistrationReport{
			Profiles:    convert.FromProfiles(r.Profiles),
			Shares:      call.toHostIDs(r.Shares),
			Findings:    findingsToProto(r.Findings),
			Risks:       risksToProto(r.Findings),
			Group:       new(convert.ValidUTF8(r.Group)),
			Temporary:   r.Temporary,
			SharedQueue: r.SharedQueue,
		}
		for _, id := range r.Queues {
			m.Registrations[i].Queues = append(m.Registrations[i].Queues, convert.ValidUTF8(id))
		}
		for _, name := range r.ProfileNames {
			m.Registrations[i].ProfileNames = append(m.Registrations[i].ProfileNames, convert.ValidUTF8(name))
		}
		next++
	}
	for k, t := range inspection.Destinations {
		i := call.hostIndexes[k]
		name := call.usage.Destinations[k].Name
		if previous, ok := decl.targets[name]; !ok || widerPublishingField(t.Publishing, previous) != "" {
			decl.targets[name] = t.Publishing
		}
		m.Destinations[i] = &transportpb.TargetReport{
			Publishing: convert.FromPublishing(t.Publishing),
			ReturnsTo:  call.toHostIDs(t.ReturnsTo),
			Exactly:    call.toHostIDs(t.Exactly),
			Findings:   findingsToProto(t.Findings),
			Risks:      risksToProto(t.Findings),
		}
	}
	return m, decl
}

func (call *inspectCall) toHostIDs(ids []uint32) []uint32 {
	var out []uint32
	for _, id := range ids {
		out = append(out, call.hostIDs[id])
	}
	return out
}

func findingsToProto(fs []Finding) []*transportpb.Finding {
	return selectFindings(fs, func(f Finding) bool { return f.Warning || !f.Risk })
}

// risksToProto converts the findings that have Risk set. The protocol has separate fields for them.
func risksToProto(fs []Finding) []*transportpb.Finding {
	return selectFindings(fs, func(f Finding) bool { return f.Risk })
}

func selectFindings(fs []Finding, selected func(Finding) bool) (out []*transportpb.Finding) {
	for _, f := range fs {
		if selected(f) {
			out = append(out, findingToProto(&f))
		}
	}
	return out
}

func findingToProto(f *Finding) *transportpb.Finding {
	return &transportpb.Finding{
		Warning: f.Warning || f.Risk, Option: convert.ValidUTF8(truncate(f.Option, maxFieldText)),
		Message: convert.ValidUTF8(truncate(f.Message, maxFaultText)), Fix: convert.ValidUTF8(truncate(f.Fix, maxFaultText)),
	}
}

// inspectionValidator checks an Inspection against the transport contract and the Spec.
type inspectionValidator struct {
	subject string
	spec    *Spec
}

func (v *inspectionValidator) check(u Usage, inspection Inspection) *core.Fault {
	if len(inspection.Registrations) != len(u.Registrations) {
		return contractFault(v.subject, "registrations",
			fmt.Sprintf("has %d entries, want %d", len(inspection.Registrations), len(u.Registrations)), "return one report per registration, in order")
	}
	if len(inspection.Destinations) != len(u.Destinations) {
		return contractFault(v.subject, "destinations",
			fmt.Sprintf("has %d entries, want %d", len(inspection.Destinations), len(u.Destinations)), "return one report per destination, in order")
	}
	if f := v.checkFindings("findings", inspection.Findings); f != nil {
		return f
	}
	for i := range inspection.Registrations {
		if f := v.checkRegistration(fmt.Sprintf("registrations[%d]", i), len(u.Registrations), &inspection.Registrations[i]); f != nil {
			return f
		}
	}
	for i := range inspection.Destinations {
		if f := v.checkTarget(fmt.Sprintf("destinations[%d]", i), len(u.Registrations), &inspection.Destinations[i]); f != nil {
			return f
		}
	}
	return nil
}

func (v *inspectionValidator) checkRegistration(path string, registrationCount int, r *RegistrationReport) *core.Fault {
	if len(r.Profiles) == 0 && !hasError(r.Findings) {
		return contractFault(v.subject, path+".profiles", "is empty", "return at least one capability set, or a finding that rejects the registration")
	}
	if f := checkProfileCount(v.subject, path+".profiles", len(r.Profiles)); f != nil {
		return f
	}
	for k, p := range r.Profiles {
		if f := checkProfile(v.subject, fmt.Sprintf("%s.profiles[%d]", path, k), p, v.spec.Ceilings, false, "ceiling"); f != nil {
			return f
		}
	}
	if f := v.checkIDs(path+".shares", registrationCount, r.Shares); f != nil {
		return f
	}
	return v.checkFindings(path+".findings", r.Findings)
}

// checkProfile checks that p is valid and claims no more than one of the given bounds.
// boundName names the bounds in the fault. If exactAddress is set, an address in p must
// equal that of the bound.
func checkProfile(subject, path string, p core.Capabilities, bounds []core.Capabilities, exactAddress bool, boundName string) *core.Fault {
	if f := checkCapabilities(subject, path, p); f != nil {
		return f
	}
	field, exceedsAll := widerThanAll(p, bounds, exactAddress)
	if !exceedsAll {
		return nil
	}
	if field == "" {
		return contractFault(subject, path, "matches no "+boundName+": none is declared", "declare one")
	}
	return contractFault(subject, path+"."+field, "is wider than every "+boundName, "declare it there, or narrow it here")
}

func (v *inspectionValidator) checkTarget(path string, registrationCount int, t *TargetReport) *core.Fault {
	if field, problem := invalidPublishingField(t.Publishing); field != "" {
		return contractFault(v.subject, path+".publishing."+field, problem, "use 0 for no limit")
	}
	if field := widerPublishingField(t.Publishing, v.spec.Publishing); field != "" && !hasError(t.Findings) {
		return contractFault(v.subject, path+".publishing."+field, "is wider than Describe declared",
			"declare it in Spec.Publishing, or narrow it here")
	}
	if f := v.checkIDs(path+".returns_to", registrationCount, t.ReturnsTo); f != nil {
		return f
	}
	if f := v.checkIDs(path+".exactly", registrationCount, t.Exactly); f != nil {
		return f
	}
	for _, id := range t.Exactly {
		if !slices.Contains(t.ReturnsTo, id) {
			return contractFault(v.subject, path+".exactly", fmt.Sprintf("lists registration %d, which is not in returns_to", id),
				"make exactly a subset of returns_to")
		}
	}
	return v.checkFindings(path+".findings", t.Findings)
}

func (v *inspectionValidator) checkIDs(path string, registrationCount int, ids []uint32) *core.Fault {
	for i, id := range ids {
		if int(id) >= registrationCount {
			return contractFault(v.subject, fmt.Sprintf("%s[%d]", path, i), fmt.Sprintf("is %d: there are %d registrations", id, registrationCount),
				"use the ids from Usage")
		}
	}
	return nil
}

func (v *inspectionValidator) checkFindings(path string, fs []Finding) *core.Fault {
	for i, f := range fs {
		if f.Message == "" {
			return contractFault(v.subject, fmt.Sprintf("%s[%d].message", path, i), "is empty", "describe the problem")
		}
	}
	return nil
}

func hasError(fs []Finding) bool {
	for _, f := range fs {
		if !f.Warning && !f.Risk {
			return true
		}
	}
	return false
}

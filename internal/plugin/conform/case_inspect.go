// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

func inspectCases() []Case {
	return []Case{
		{
			ID: "inspect/index", Section: sectionCalls,
			Claim: "Inspect returns one report per registration and destination, in order, and is repeatable.",
			Fix:   "Build each report from its own request entry, return the reports in request order, and keep no state between calls.",
			Run:   caseInspectReportOrder,
		},
		{
			ID: "inspect/ceilings", Section: sectionCapabilities,
			Claim: "Capabilities from Inspect are consistent and within the ceilings from Describe.",
			Fix:   "Declare the widest capabilities of any settings in Describe, and return only consistent subsets of them from Inspect.",
			Run:   caseInspectWithinCeilings,
		},
		{
			ID: "inspect/started-narrows", Section: sectionCapabilities,
			Claim:   "Capabilities in the started message are no wider than those from Inspect.",
			Fix:     "Send the profiles from Inspect, or narrower ones, in the started message.",
			Applies: ifSubscribes, Run: caseStartedWithinInspect,
		},
	}
}

// caseInspectReportOrder inspects several names in forward and reverse order. The two
// responses may differ only in the order of their reports.
func caseInspectReportOrder(t *Trial) {
	const other = "-other"
	p := t.StartConfigured()
	var registrations []*transportpb.Registration
	var targets []*transportpb.Target
	for i, name := range []string{t.Subscription(), t.Subscription() + other} {
		registrations = append(registrations, newRegistration(uint32(i), name, t.Options))
	}
	for i, name := range []string{t.Destination(), t.Destination() + other, t.Subscription() + other} {
		purpose := transportpb.Purpose_PURPOSE_APPLICATION
		if i == 2 {
			purpose = transportpb.Purpose_PURPOSE_RETRY
		}
		targets = append(targets, &transportpb.Target{Name: name, Purpose: purpose, Options: t.SendOptions})
	}
	targets[2].For = []uint32{1}
	forward := &transportpb.InspectRequest{Registrations: registrations, Destinations: targets}
	reversed := &transportpb.InspectRequest{Registrations: slices.Clone(registrations), Destinations: slices.Clone(targets)}
	last := uint32(len(registrations) - 1)
	for i, r := range registrations {
		reversed.Registrations[int(last)-i] = newRegistration(last-uint32(i), r.GetName(), r.GetOptions())
	}
	slices.Reverse(reversed.Destinations)
	for i, d := range reversed.GetDestinations() {
		reversed.Destinations[i] = proto.CloneOf(d)
		for j, id := range d.GetFor() {
			reversed.Destinations[i].For[j] = last - id
		}
	}
	first, repeated, mirrored := p.Inspect(forward), p.Inspect(forward), p.Inspect(reversed)
	if !proto.Equal(first, repeated) {
		t.Errorf("Inspect returned different results for the same request, in these fields: %s", differingFields(first, repeated))
	}
	for i, r := range first.GetRegistrations() {
		m := proto.CloneOf(mirrored.GetRegistrations()[int(last)-i])
		m.Shares = reversedIDs(m.GetShares(), last)
		if !eitherRejected(r, m) && !sameRegistrationReport(r, m) {
			t.Errorf("Inspect's report for subscription %s depends on its position in the request, in these fields: %s",
				registrations[i].GetName(), differingFields(r, m))
		}
		t.checkRegistrationIDs(fmt.Sprintf("shares of registration %d", i), r.GetShares(), last)
	}
	for i, r := range first.GetDestinations() {
		m := proto.CloneOf(mirrored.GetDestinations()[len(targets)-1-i])
		m.ReturnsTo, m.Exactly = reversedIDs(m.GetReturnsTo(), last), reversedIDs(m.GetExactly(), last)
		if !eitherRejected(r, m) && !sameTargetReport(r, m) {
			t.Errorf("Inspect's report for destination %s depends on its position in the request, in these fields: %s",
				targets[i].GetName(), differingFields(r, m))
		}
		t.checkRegistrationIDs(fmt.Sprintf("returns_to of destination %d", i), r.GetReturnsTo(), last)
		for _, id := range r.GetExactly() {
			if !slices.Contains(r.GetReturnsTo(), id) {
				t.Errorf("destination %d lists registration %d in exactly, so it must also list it in returns_to", i, id)
			}
		}
	}
	p.CloseStdin()
}

// eitherRejected reports whether either report has an error finding. Such reports may
// differ, because a transport that allows only one name may reject whichever comes
// second.
func eitherRejected(a, b interface {
	GetFindings() []*transportpb.Finding
}) bool {
	return blockingFault(a.GetFindings()) != nil || blockingFault(b.GetFindings()) != nil
}

func (t *Trial) checkRegistrationIDs(field string, ids []uint32, last uint32) {
	for _, id := range ids {
		if id > last {
			t.Errorf("%s names registration %d, but the highest id in the request is %d", field, id, last)
		}
	}
}

// reversedIDs maps registration ids to their ids in the reversed request.
func reversedIDs(ids []uint32, last uint32) []uint32 {
	out := make([]uint32, 0, len(ids))
	for _, id := range ids {
		out = append(out, last-min(id, last))
	}
	slices.Sort(out)
	return out
}

// sameRegistrationReport compares two reports, ignoring the order of ids.
func sameRegistrationReport(a, b *transportpb.RegistrationReport) bool {
	a, b = proto.CloneOf(a), proto.CloneOf(b)
	slices.Sort(a.GetShares())
	slices.Sort(b.GetShares())
	return proto.Equal(a, b)
}

func sameTargetReport(a, b *transportpb.TargetReport) bool {
	a, b = proto.CloneOf(a), proto.CloneOf(b)
	for _, r := range []*transportpb.TargetReport{a, b} {
		slices.Sort(r.GetReturnsTo())
		slices.Sort(r.GetExactly())
	}
	return proto.Equal(a, b)
}

func caseInspectWithinCeilings(t *Trial) {
	p := t.StartConfigured()
	in := p.Inspect(t.InspectRequest())
	ceilings := convert.ToProfiles(p.Description().GetCeilings())
	for i := range ceilings {
		ceilings[i].Address = normalizeAddress(ceilings[i].Address)
	}
	for _, r := range in.GetRegistrations() {
		if len(r.GetProfiles()) == 0 && blockingFault(r.GetFindings()) == nil {
			t.Errorf("Inspect returned neither a profile nor an error finding for the subscription")
		}
		for i, c := range convert.ToProfiles(r.GetProfiles()) {
			if err := c.Valid(); err != nil {
				t.Errorf("profile %d of the subscription is inconsistent: %v", i, err)
			}
			c.Address = normalizeAddress(c.Address)
			if field := fieldWiderThanAll(c, ceilings); field != "" {
				t.Errorf("profile %d of the subscription is wider than every ceiling from Describe: %s (%v)", i, field, c)
			}
		}
	}
	for _, r := range in.GetDestinations() {
		if blockingFault(r.GetFindings()) != nil {
			continue
		}
		if problem := publishingProblem(r.GetPublishing()); problem != "" {
			t.Errorf("Inspect's destination report: %s", problem)
		}
		if field := widerPublishingField(convert.ToPublishing(r.GetPublishing()), convert.ToPublishing(p.Description().GetPublishing())); field != "" {
			t.Errorf("the destination's capabilities are wider than Describe declared: %s", field)
		}
	}
	p.CloseStdin()
}

// normalizeAddress maps all nonempty addresses to one value, because a ceiling declares
// only whether an address exists.
func normalizeAddress(address string) string {
	if address != "" {
		return "any"
	}
	return ""
}

// fieldWiderThanAll returns "" if c promises no more than at least one of the other
// profiles. Otherwise it names a field in which c promises more.
func fieldWiderThanAll(c core.Capabilities, others []core.Capabilities) string {
	field := "none was declared"
	for _, o := range others {
		field = c.Wider(o)
		if field == "" {
			return ""
		}
	}
	return field
}

// widerPublishingField names the first field in which p exceeds ceiling, or returns "".
func widerPublishingField(p, ceiling core.Publishing) string {
	exceeds := func(limit, than int64) bool { return than != 0 && (limit == 0 || limit > than) }
	switch {
	case p.Confirms > ceiling.Confirms:
		return "confirms"
	case p.Retains > ceiling.Retains:
		return "retains"
	case p.MaxDelay > ceiling.MaxDelay: // here 0 means unsupported, not unlimited
		return "max_delay"
	case p.Dedups && !ceiling.Dedups:
		return "dedups"
	case p.Headers != ceiling.Headers && ceiling.Headers == core.HeadersNone:
		return "headers"
	case p.Repeats && !ceiling.Repeats:
		return "repeats"
	case p.HeaderOrder && !ceiling.HeaderOrder:
		return "header_order"
	case p.Compresses && !ceiling.Compresses:
		return "compresses"
	case exceeds(p.MaxBytes, ceiling.MaxBytes):
		return "max_bytes"
	case exceeds(int64(p.MaxHeaders), int64(ceiling.MaxHeaders)):
		return "max_headers"
	}
	return ""
}

func caseStartedWithinInspect(t *Trial) {
	p := t.StartConfigured()
	in := p.Inspect(t.InspectRequest())
	p.Connect()
	inspected := convert.ToProfiles(in.GetRegistrations()[0].GetProfiles())
	s := p.Open(t.registration())
	for i, c := range s.Profiles() {
		if err := c.Valid(); err != nil {
			t.Errorf("profile %d in the started message is inconsistent: %v", i, err)
		}
		if field := fieldWiderThanAll(c, inspected); field != "" {
			t.Errorf("profile %d in the started message is wider than Inspect declared: %s (%v)", i, field, c)
		}
	}
	s.End()
	p.Close()
}

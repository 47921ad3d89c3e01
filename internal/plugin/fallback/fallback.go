// SPDX-License-Identifier: Apache-2.0

// Package fallback holds everything that longshore assumes from a transport's name. It fills in the
// descriptions of old bundled plugins. It also holds two facts that no plugin can report: which secrets
// the plugin may inherit, and the capabilities that tests use to imitate it.
//
// Do not add a transport or a feature here. Add a capability, or a field of the description.
package fallback

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Transport holds the assumptions about one transport. The zero value assumes nothing.
type Transport struct {
	CloudEventsPrefix *string
	Tools             *transportpb.Tools
	Typical           *core.Capabilities // the capabilities that package hosttest imitates
	OrdersOnRequest   bool               // Typical has OrdersKeys only for subscriptions with KeepOrder
	OrderedSuffix     string             // Typical has OrdersKeys only for names with this suffix

	drops           bool
	falseDuplicates bool
	env             func(settings []byte) []string
	report          func(d *transportpb.DescribeResponse, options []byte, r *transportpb.RegistrationReport)
}

// Env returns the environment variables that these settings implicitly pass to the plugin.
func (t Transport) Env(settings []byte) []string {
	if t.env == nil {
		return nil
	}
	return t.env(settings)
}

// Description returns a copy of d with the fields that an old plugin omits.
func Description(d *transportpb.DescribeResponse) *transportpb.DescribeResponse {
	t := For(d.GetName())
	full := &transportpb.DescribeResponse{}
	if t.drops {
		full.Publishing = &transportpb.Publishing{Drops: true}
	}
	proto.Merge(full, d)
	full.CloudEventsPrefix = cmp.Or(full.CloudEventsPrefix, t.CloudEventsPrefix)
	full.Tools = cmp.Or(full.Tools, t.Tools)
	return full
}

// HasFalseDuplicates reports whether an old plugin can confirm a resend as a duplicate although the
// broker has refused the first try. d must be the plugin's own description.
func HasFalseDuplicates(d *transportpb.DescribeResponse) bool {
	return For(d.GetName()).falseDuplicates && d.GetTools() == nil // the bug was fixed in the release that added Tools
}

// CompleteReport adds the fields that an old plugin omits to the report on a subscription with the
// given options. d must be the plugin's own description, not the result of [Description].
func CompleteReport(d *transportpb.DescribeResponse, options []byte, r *transportpb.RegistrationReport) {
	if complete := For(d.GetName()).report; complete != nil {
		complete(d, options, r)
	}
}

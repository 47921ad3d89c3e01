// SPDX-License-Identifier: Apache-2.0

package message

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/topic"
)

// SchemaVersion is one version of a topic's schema.
type SchemaVersion struct {
	Path   string // the topic as an escaped "tenant/namespace/name"
	Number int64
}

// Reference is the value of [core.SchemaHeader], such as "public/default/orders@3#2026-01-02T15:04:05Z".
// Journals store it, so the format is fixed.
//
// Pulsar restarts version numbers at 0 when a topic or its schema is deleted. A reference therefore also
// has a time at which the schema was in use.
type Reference struct {
	SchemaVersion
	InUse time.Time // a time at which the schema was in use; optional
}

// ParseReference parses a reference, which any producer may have written.
func ParseReference(s string) (Reference, error) {
	malformed := fault.Permanent(core.FaultNotFound, "the reference is not of the form tenant/namespace/topic@version; correct or remove the header %s", core.SchemaHeader)
	s, stamp, stamped := strings.Cut(s, "#")
	at := strings.LastIndexByte(s, '@')
	if at < 0 {
		return Reference{}, malformed
	}
	number, err := strconv.ParseInt(s[at+1:], 10, 64)
	if err != nil || number < 0 {
		return Reference{}, malformed
	}
	name, err := url.PathUnescape(s[:at])
	if err != nil {
		return Reference{}, malformed
	}
	n, err := topic.ParseListed("persistent://" + name)
	if err != nil || isDots(n.Tenant) || isDots(n.Namespace) || isDots(n.Local) {
		return Reference{}, malformed
	}
	r := Reference{SchemaVersion: SchemaVersion{schemaPath(n), number}}
	if stamped {
		if r.InUse, err = time.Parse(time.RFC3339, stamp); err != nil {
			return Reference{}, malformed
		}
	}
	return r, nil
}

// isDots reports whether part is "." or "..", which would change the meaning of a URL path.
func isDots(part string) bool { return part == "." || part == ".." }

// schemaPath returns the topic's path for schema requests. The path omits the partition and whether the topic
// is persistent, because a schema depends on neither.
func schemaPath(n topic.Name) string { return n.NamespacePath() + "/" + url.PathEscape(n.Local) }

func (r Reference) String() string {
	s := fmt.Sprintf("%s@%d", r.Path, r.Number)
	if r.InUse.IsZero() {
		return s
	}
	return s + "#" + r.InUse.UTC().Format(time.RFC3339)
}

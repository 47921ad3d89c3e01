// SPDX-License-Identifier: Apache-2.0

package topic

import (
	"regexp"
	"strings"
)

// Pattern matches topics of one namespace by their whole names: "orders-.*" does
// not match "old-orders-1". A subscription to "orders" therefore does not read its own
// dead letters from "orders-dead".
type Pattern struct {
	tenant    string
	namespace string
	text      string
	whole     *regexp.Regexp
}

// ParsePattern parses a pattern. The tenant and namespace are literal. The rest is an RE2
// expression for the whole topic name, without its partition suffix.
func ParsePattern(s string) (Pattern, error) {
	tenant, namespace, text, err := split("pattern", s)
	if err != nil {
		return Pattern{}, err
	}
	refuse := func(reason string) (Pattern, error) {
		return Pattern{}, invalid("pattern", s, reason, "use an RE2 expression after the namespace, such as \"orders-.*\"")
	}
	if strings.HasPrefix(s, nonPersistent+scheme) {
		return Pattern{}, invalid("pattern", s, "patterns match only persistent topics", "list non-persistent topics by name")
	}
	if text == "" {
		return refuse("it has no expression")
	}
	if _, err := regexp.Compile(text); err != nil { // check it unwrapped, so that a stray ")" cannot close the group below
		return refuse(err.Error())
	}
	whole, err := regexp.Compile(`\A(?:` + text + `)\z`)
	if err != nil {
		return refuse(err.Error())
	}
	return Pattern{tenant: tenant, namespace: namespace, text: text, whole: whole}, nil
}

// Matches reports whether n is a topic of the pattern, or a partition of one.
func (p Pattern) Matches(n Name) bool {
	return p.whole != nil && !n.NonPersistent && n.Tenant == p.tenant && n.Namespace == p.namespace && p.whole.MatchString(n.Local)
}

// NamespacePath returns "tenant/namespace".
func (p Pattern) NamespacePath() string { return p.tenant + "/" + p.namespace }

// String returns the pattern in full.
func (p Pattern) String() string {
	return persistent + scheme + p.tenant + "/" + p.namespace + "/" + p.text
}

// MatchesListed is like Matches, for a full name that cannot be parsed.
func (p Pattern) MatchesListed(name string) bool {
	local, ok := strings.CutPrefix(name, persistent+scheme+p.NamespacePath()+"/")
	return ok && p.whole.MatchString(local)
}

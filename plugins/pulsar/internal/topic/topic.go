// SPDX-License-Identifier: Apache-2.0

// Package topic parses topic names, patterns, message ids and positions.
package topic

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/internal/fault"
)

// Max is the longest topic name in bytes. It bounds the overhead of each delivery.
const Max = 1024

// NoPartition marks a name that refers to a whole topic.
const NoPartition = -1

// The tenant and namespace of a short name.
const (
	DefaultTenant    = "public"
	DefaultNamespace = "default"
)

const (
	scheme          = "://"
	persistent      = "persistent"
	nonPersistent   = "non-persistent"
	partitionSuffix = "-partition-"
)

// Name identifies a topic or one of its partitions.
type Name struct {
	Tenant    string
	Namespace string
	Local     string
	Partition int // counts from 0; NoPartition means the whole topic

	NonPersistent bool
}

// Parse parses "orders", "tenant/ns/orders" or a full name with its scheme. The suffix
// "-partition-N" selects one partition. Parts may contain letters, digits, '-', '_' and
// '.'.
func Parse(s string) (Name, error) { return parse(s, plain) }

// ParseListed is like Parse, but accepts every character that a broker does.
func ParseListed(s string) (Name, error) { return parse(s, listed) }

func parse(s string, check func(string) string) (Name, error) {
	tenant, namespace, local, err := split("topic", s)
	if err != nil {
		return Name{}, err
	}
	n := Name{Tenant: tenant, Namespace: namespace, Local: local, Partition: NoPartition, NonPersistent: strings.HasPrefix(s, nonPersistent+scheme)}
	if reason := check(local); reason != "" {
		return Name{}, invalid("topic", s, "its name "+reason, "use letters, digits, '-', '_' and '.'")
	}
	if !strings.Contains(local, partitionSuffix) {
		return n, nil
	}
	// Pulsar's clients expect a name with "-partition-" to end in a number.
	base, digits, _ := strings.Cut(local, partitionSuffix)
	n.Local = base
	if n.Partition, err = strconv.Atoi(digits); err != nil || base == "" || n.Partition < 0 || strconv.Itoa(n.Partition) != digits {
		return Name{}, invalid("topic", s, "\"-partition-\" belongs before the number of a partition, at the end of a name", "use another name")
	}
	return n, nil
}

// split splits a topic or pattern, and checks its tenant and namespace.
func split(kind, s string) (tenant, namespace, local string, err error) {
	const forms = `write "name", "tenant/namespace/name" or "persistent://tenant/namespace/name"`
	if len(s) > Max {
		return "", "", "", invalid(kind, s, fmt.Sprintf("it has %d bytes, the limit is %d", len(s), Max), "shorten it")
	}
	if !utf8.ValidString(s) {
		return "", "", "", invalid(kind, s, "it is not UTF-8", forms)
	}
	rest := s
	if domain, behind, ok := strings.Cut(s, scheme); ok {
		switch domain {
		case persistent, nonPersistent:
		default:
			return "", "", "", invalid(kind, s, fmt.Sprintf("the scheme %q is unknown", domain), forms)
		}
		rest = behind
	} else if !strings.Contains(s, "/") {
		rest = DefaultTenant + "/" + DefaultNamespace + "/" + s
	}
	parts := strings.SplitN(rest, "/", 3)
	if len(parts) < 3 {
		return "", "", "", invalid(kind, s, "it has no tenant, namespace and name", forms)
	}
	for i, part := range []string{"tenant", "namespace"} {
		if reason := plain(parts[i]); reason != "" {
			return "", "", "", invalid(kind, s, "the "+part+" "+reason, "use letters, digits, '-', '_' and '.'")
		}
	}
	return parts[0], parts[1], parts[2], nil
}

// plain returns the reason why one part of a name is invalid, or "" if it is valid.
func plain(part string) string {
	if part == "" {
		return "is empty"
	}
	for _, r := range part {
		switch {
		case 'a' <= r && r <= 'z', 'A' <= r && r <= 'Z', '0' <= r && r <= '9', r == '-', r == '_', r == '.':
		default:
			return fmt.Sprintf("has the character %q", r)
		}
	}
	return ""
}

// listed is like the function plain, but allows every character that a broker does.
func listed(part string) string {
	switch {
	case part == "":
		return "is empty"
	case strings.ContainsAny(part, "/\x00"):
		return "has a slash or a null character"
	default:
		return ""
	}
}

// String returns the name in full, "persistent://tenant/namespace/name".
func (n Name) String() string {
	domain := persistent
	if n.NonPersistent {
		domain = nonPersistent
	}
	return domain + scheme + n.NamespacePath() + "/" + n.LocalName()
}

// LocalName returns the name within the namespace, including the suffix of a partition.
func (n Name) LocalName() string {
	if n.Partition < 0 {
		return n.Local
	}
	return n.Local + partitionSuffix + strconv.Itoa(n.Partition)
}

// Base returns the topic that a partition belongs to.
func (n Name) Base() Name { return n.At(NoPartition) }

// At returns the name of the given partition of n's topic.
func (n Name) At(partition int) Name {
	n.Partition = max(partition, NoPartition)
	return n
}

// NamespacePath returns "tenant/namespace".
func (n Name) NamespacePath() string { return n.Tenant + "/" + n.Namespace }

func invalid(kind, s, reason, fix string) *core.Fault {
	f := fault.Permanent(core.FaultInvalid, "the %s %s: %s", kind, fault.DisplayName(s), reason)
	f.Diagnostics = []core.Diagnostic{{Fix: fix}}
	return f
}

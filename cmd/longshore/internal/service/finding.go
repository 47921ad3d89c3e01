// SPDX-License-Identifier: Apache-2.0

package service

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/plugin/lockfile"
)

// optionCommand is the Finding.Option for problems with a command.
const optionCommand = "exec.command"

// Placeholders in the lines of yamlNames, for the finding's endpoint and the service file's journal.
const (
	ownEndpoint = "<endpoint>"
	ownJournal  = "<journal>"
)

// Path prefixes of a transport's settings and options.
const (
	settingsPrefix = "settings."
	optionsPrefix  = "options."
)

// quotedString is the pattern of a string that strconv.Quote returns.
const quotedString = `"(\\.|[^"\\])*"`

// errorRuleName matches the names that the host gives to the rules from handlerRules,
// such as "error Is(exit status 65)".
var errorRuleName = regexp.MustCompile(`error Is\(((exit status [0-9]+|HTTP [0-9x]+|reply [a-z_]+)( (for|and) ` + quotedString + `)*)\)`)

// attemptLimit matches a suggested attempt limit, such as "MaxAttempts(20)".
var attemptLimit = regexp.MustCompile(`\bMaxAttempts\(([0-9]+)\)`)

// fieldForOption maps a Finding.Option from the Go API to a field of the service file.
// Paths such as settings.loopback are returned unchanged.
func fieldForOption(option string) string {
	switch option {
	case "Endpoint", "Handle", "HandleTypes":
		return ""
	case "Subscription":
		return "name"
	case "Forward":
		return "forward"
	case "HandleReply", "ReplyOn", "ReplyTo":
		return "reply"
	case "LocalRetries":
		return "retry"
	case "WithJournal":
		return "journal"
	case "WithMemoryBudget":
		return "memory_budget"
	case "Plugin":
		return "transport"
	}
	if name, ok := strings.CutPrefix(option, "Plugin."); ok {
		if name == "Name" {
			return "transport"
		}
		return strings.ToLower(name)
	}
	// These are fields that a transport rejected while connecting or subscribing.
	if name, ok := strings.CutPrefix(option, "Connect."); ok {
		return settingsPrefix + name
	}
	if name, ok := strings.CutPrefix(option, "Subscription."); ok {
		if strings.HasPrefix(name, settingsPrefix) {
			return name // an endpoint setting that was rejected while subscribing
		}
		return optionsPrefix + name
	}
	return toYAMLNames(option)
}

// yamlNames maps names and phrases of the Go API to those of a service file.
var yamlNames = map[string]string{
	"Forward.options": "forward.options",
	"RetryToFunc":     "retry_to",
	"AsDeadLetter":    "dead_letter",
	"AsDrop":          "drop",
	"RetryTo":         "retry_to",
	"MaxAttempts":     "max_attempts",
	"DeadLetterTo":    "dead_letter",
	"OnUndecodable":   "on_undecodable",
	"Backoff":         "backoff",
	"Floor(0)":        "floor: 0s",
	"Floor":           "floor",
	"MaxElapsed":      "max_elapsed",
	"SnoozeLimit":     "snooze",
	"Workers":         "workers",
	"ByKeyFunc":       "by_key",
	"ByKey":           "by_key",
	"RateLimit":       "rate_limit",
	"SharedRateLimit": "shared_rate_limit",
	"CircuitBreaker":  "circuit_breaker",
	"NoDefaults":      "no_defaults",
	"Window":          "window",
	"OnError":         "exec.on_exit",
	"Plugin.Stdio":    "stdio",

	"HandleTypes":      "the types field",
	"LocalRetries":     "retry: local",
	"KeepOrder":        "keep_order",
	"HoldOnDeadLetter": "hold_on_dead_letter",
	"StoreDeadLetters": "dead_letter.store",

	"add StoreDeadLetters":   "set dead_letter: {store: true}",
	"use StoreDeadLetters":   "set dead_letter: {store: true}",
	"add ByKey or ByKeyFunc": "add by_key: HEADER, or by_topic: true, or set keep_order: false",
	"add a journal, so":      "add journal: {path: FILE}, so",

	"add a journal with WithJournal":       "add journal: {path: FILE}",
	"add StoreDeadLetters or DeadLetterTo": "add dead_letter, such as {store: true}",

	"keep one of them: order is kept": "remove retry_to, or set keep_order: false; order is kept",

	"retry locally, with LocalRetries or a journal, or set": "set retry: local, add journal: {path: FILE}, or set",

	"name with RetryToFunc": "name with keep_name: true in place of retry_to.name",

	"call Host.Endpoint again with another name": "copy its entry in endpoints under another name",

	"RetryTo or RetryToFunc": "retry_to",

	"add ReplyOn with endpoint": "replace retry_to with retry: local on endpoint",

	"add a journal (journal.Open and WithJournal, or journal: {path: FILE})": "add journal: {path: FILE}",

	"set Plugin.Stdio to &host.Stdio{}": "set stdio: true",

	// The lines that a refusal offers.
	"host.WithJournal(j), // in host.New, with j from journal.Open":   "journal: {path: " + ownJournal + "} # at the top level",
	"host.WithJournal(j), // in host.New, with j from pgjournal.Open": `journal: {postgres: "postgres://HOST/DATABASE", service: NAME} # at the top level`,
	`host.DeadLetterTo(endpoint.To("dead-letters")),`:                 "dead_letter: {to: " + ownEndpoint + ", name: dead-letters}",
	"host.LocalRetries(),":    "retry: local",
	"host.Lossy(),":           "lossy: true",
	"host.KeepOrder(),":       "keep_order: true",
	"host.AllowReordering(),": "keep_order: false",
	"// on the handler":       "# in the subscription",
}

// yamlTokens matches a quoted string, a word or a key of yamlNames, whichever is longest.
var yamlTokens = func() *regexp.Regexp {
	tokens := []string{quotedString, `[\pL\pN_/-]+`}
	for name := range yamlNames {
		tokens = append(tokens, regexp.QuoteMeta(name))
	}
	re := regexp.MustCompile(strings.Join(tokens, "|"))
	re.Longest()
	return re
}()

// toYAMLNames applies yamlNames to whole words. Quoted strings come from the user and
// stay unchanged.
func toYAMLNames(text string) string {
	text = errorRuleName.ReplaceAllString(text, "$1")
	text = attemptLimit.ReplaceAllString(text, "max_attempts: $1")
	return yamlTokens.ReplaceAllStringFunc(text, func(token string) string { return cmp.Or(yamlNames[token], token) })
}

// FormatFinding formats a finding with its position and field names in the service
// file.
func FormatFinding(f *config.File, fd host.Finding) string {
	fd.Option = fieldForOption(fd.Option)
	if fd.Option == "by_key" && subscriptionMatches(f, fd, f.IsKeyedByTopic) {
		fd.Option = "by_topic" // by_topic and by_key produce the same host rule
	}
	if own := subscriptionPath(f, fd); own != "" && !f.Has(own+"."+fd.Option) && f.Has(own+"."+optionsPrefix+fd.Option) {
		fd.Option = optionsPrefix + fd.Option // the transport reports options without this prefix
	}
	path := findingPath(f, fd)
	if !f.Has(path) && isServiceDefault(f, fd) {
		fd.Option += " (the default with a journal)"
	}
	at := f.At(path)
	fd.Message, fd.Fix, fd.Places = toYAMLNames(fd.Message), toYAMLNames(fd.Fix), nil // Places would point into longshore's own source
	fd.Fix = strings.NewReplacer(ownEndpoint, fd.Endpoint, ownJournal, config.SuggestedJournal(f.Name())).Replace(fd.Fix)
	return fmt.Sprintf("%s:%d:%d: %s", f.Name(), at.Line, at.Column, strings.ReplaceAll(fd.String(), lockfile.Target, f.Name()))
}

// RewordTables returns a copy of tables whose findings and outcomes use the names of
// the service file.
func RewordTables(tables []core.Table) []core.Table {
	out := slices.Clone(tables)
	for i := range out {
		out[i].Profiles = slices.Clone(out[i].Profiles)
		for k := range out[i].Profiles {
			p := &out[i].Profiles[k]
			p.Rows = slices.Clone(p.Rows)
			for r := range p.Rows {
				p.Rows[r].Outcome = errorRuleName.ReplaceAllString(p.Rows[r].Outcome, "$1")
			}
		}
		out[i].Findings = slices.Clone(out[i].Findings)
		for k := range out[i].Findings {
			fd := &out[i].Findings[k]
			fd.Option = fieldForOption(fd.Option)
			fd.Message, fd.Fix = toYAMLNames(fd.Message), toYAMLNames(fd.Fix)
		}
	}
	return out
}

// findingPath returns the path of the field that a finding is about. If the
// subscription inherits the field, the path points into the defaults.
func findingPath(f *config.File, fd host.Finding) string {
	defaults := []string{"defaults"}
	base := ""
	if fd.Endpoint != "" {
		base = "endpoints." + fd.Endpoint
		defaults = []string{base + ".defaults", "defaults"}
	}
	if !strings.HasPrefix(fd.Option, settingsPrefix) {
		base = cmp.Or(subscriptionPath(f, fd), base)
	}
	if fd.Option == "" {
		return base
	}
	own := strings.TrimPrefix(base+"."+fd.Option, ".")
	for _, at := range append([]string{own}, appendField(defaults, fd.Option)...) {
		if f.Has(at) {
			return at
		}
	}
	return own
}

// subscriptionPath returns the path of a finding's subscription, or "" if it has none.
// For duplicate subscriptions it returns the last, which is the one to remove.
func subscriptionPath(f *config.File, fd host.Finding) (path string) {
	for i, s := range f.Subscriptions {
		if s.From == fd.Endpoint && s.Name == fd.Subscription {
			path = fmt.Sprintf("subscriptions[%d]", i)
		}
	}
	return path
}

// isServiceDefault reports whether the service defaults have a value for the field of a finding.
func isServiceDefault(f *config.File, fd host.Finding) bool {
	fields := []string{"max_attempts", "backoff", "dead_letter", "on_undecodable"}
	return slices.Contains(fields, fd.Option) && subscriptionMatches(f, fd, f.HasServiceDefaults)
}

// subscriptionMatches reports whether a finding's subscription satisfies match.
func subscriptionMatches(f *config.File, fd host.Finding, match func(*config.Subscription) bool) bool {
	return slices.ContainsFunc(f.Subscriptions, func(s *config.Subscription) bool {
		return s.From == fd.Endpoint && s.Name == fd.Subscription && match(s)
	})
}

func appendField(paths []string, field string) []string {
	out := make([]string, len(paths))
	for i, p := range paths {
		out[i] = p + "." + field
	}
	return out
}

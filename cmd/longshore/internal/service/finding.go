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
	"github.com/longshore-go/longshore/internal/lockfile"
)

// optionCommand is the option of findings about a command.
const optionCommand = "exec.command"

// What the paths of a transport's settings and options begin with.
const (
	settingsField = "settings."
	optionsField  = "options."
)

// handlerResult matches the host's name for a rule of handlerRules.
var handlerResult = regexp.MustCompile(`error Is\((exit status [0-9]+|HTTP [0-9x]+|reply [a-z_]+)\)`)

// field returns the field of the form behind an option that a host names; paths
// such as settings.loopback are the form's own.
func field(option string) string {
	switch option {
	case "Endpoint", "Handle":
		return ""
	case "Subscription":
		return "name"
	case "Forward":
		return "forward"
	case "LocalRetries":
		return "retry"
	case "WithJournal":
		return "journal"
	case "Plugin":
		return "transport"
	}
	if name, ok := strings.CutPrefix(option, "Plugin."); ok {
		if name == "Name" {
			return "transport"
		}
		return strings.ToLower(name)
	}
	// What a transport says of a field when it connects or subscribes.
	if name, ok := strings.CutPrefix(option, "Connect."); ok {
		return settingsField + name
	}
	if name, ok := strings.CutPrefix(option, "Subscription."); ok {
		if strings.HasPrefix(name, settingsField) {
			return name // of the endpoint, met when a subscription was opened
		}
		return optionsField + name
	}
	return inForm(option)
}

// formNames maps names and phrases of the Go API to those of a service file.
var formNames = map[string]string{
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
	"CircuitBreaker":  "circuit_breaker",
	"NoDefaults":      "no_defaults",
	"Window":          "window",
	"OnError":         "exec.on_exit",
	"Plugin.Stdio":    "stdio",

	"LocalRetries":     "retry: local",
	"KeepOrder":        "keep_order",
	"HoldOnDeadLetter": "hold_on_dead_letter",
	"StoreDeadLetters": "dead_letter.store",

	"add StoreDeadLetters":   "set dead_letter: {store: true}",
	"add ByKey or ByKeyFunc": "add by_key: HEADER, or set keep_order: false",
	"add a journal, so":      "add journal: {path: FILE}, so",

	"keep one of them: order is kept": "remove retry_to, or set keep_order: false; order is kept",

	"retry locally, with LocalRetries or a journal, or set": "set retry: local, add journal: {path: FILE}, or set",

	"name with RetryToFunc": "name with keep_name: true in place of retry_to.name",

	"RetryTo or RetryToFunc": "retry_to",

	"add a journal (journal.Open and WithJournal, or journal: {path: FILE})": "add journal: {path: FILE}",

	"set Plugin.Stdio to &host.Stdio{}": "set stdio: true",
}

// formTokens matches the longest of a quoted string, a word and a key of formNames.
var formTokens = func() *regexp.Regexp {
	tokens := []string{`"(\\.|[^"\\])*"`, `[\pL\pN_/-]+`}
	for name := range formNames {
		tokens = append(tokens, regexp.QuoteMeta(name))
	}
	re := regexp.MustCompile(strings.Join(tokens, "|"))
	re.Longest()
	return re
}()

// inForm applies formNames to whole words. Quoted strings are the user's and stay unchanged.
func inForm(text string) string {
	text = handlerResult.ReplaceAllString(text, "$1")
	return formTokens.ReplaceAllStringFunc(text, func(token string) string { return cmp.Or(formNames[token], token) })
}

// Describe writes a finding for the reader of a service file: with its line, and
// with the names that the file uses.
func Describe(f *config.File, fd host.Finding) string {
	fd.Option = field(fd.Option)
	if own := subscription(f, fd); own != "" && !f.Has(own+"."+fd.Option) && f.Has(own+"."+optionsField+fd.Option) {
		fd.Option = optionsField + fd.Option // as the transport's inspection names it
	}
	at := f.At(path(f, fd))
	fd.Message, fd.Fix, fd.Places = inForm(fd.Message), inForm(fd.Fix), nil // the places are in this program
	return fmt.Sprintf("%s:%d:%d: %s", f.Name(), at.Line, at.Column, strings.ReplaceAll(fd.String(), lockfile.Target, f.Name()))
}

// Tables puts the form's names into tables: into their findings, and into the
// rows of exit statuses.
func Tables(tables []core.Table) []core.Table {
	out := slices.Clone(tables)
	for i := range out {
		out[i].Profiles = slices.Clone(out[i].Profiles)
		for k := range out[i].Profiles {
			p := &out[i].Profiles[k]
			p.Rows = slices.Clone(p.Rows)
			for r := range p.Rows {
				p.Rows[r].Outcome = handlerResult.ReplaceAllString(p.Rows[r].Outcome, "$1")
			}
		}
		out[i].Findings = slices.Clone(out[i].Findings)
		for k := range out[i].Findings {
			fd := &out[i].Findings[k]
			fd.Option = field(fd.Option)
			fd.Message, fd.Fix = inForm(fd.Message), inForm(fd.Fix)
		}
	}
	return out
}

// path returns the field path of what a finding is about: the subscription's own
// field, or that of the defaults that it has it from.
func path(f *config.File, fd host.Finding) string {
	defaults := []string{"defaults"}
	base := ""
	if fd.Endpoint != "" {
		base = "endpoints." + fd.Endpoint
		defaults = []string{base + ".defaults", "defaults"}
	}
	if !strings.HasPrefix(fd.Option, settingsField) {
		base = cmp.Or(subscription(f, fd), base)
	}
	if fd.Option == "" {
		return base
	}
	own := strings.TrimPrefix(base+"."+fd.Option, ".")
	for _, at := range append([]string{own}, joined(defaults, fd.Option)...) {
		if f.Has(at) {
			return at
		}
	}
	return own
}

// subscription returns the path of the subscription that a finding is about, ""
// where it is about none. Of two alike the second one is too many.
func subscription(f *config.File, fd host.Finding) (path string) {
	for i, s := range f.Subscriptions {
		if s.From == fd.Endpoint && s.Name == fd.Subscription {
			path = fmt.Sprintf("subscriptions[%d]", i)
		}
	}
	return path
}

// joined appends a field to each path.
func joined(paths []string, field string) []string {
	out := make([]string, len(paths))
	for i, p := range paths {
		out[i] = p + "." + field
	}
	return out
}

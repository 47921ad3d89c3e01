// SPDX-License-Identifier: Apache-2.0

package config

import (
	"os"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"
)

var (
	// reference matches a variable or secret. A second dollar sign escapes it.
	reference = regexp.MustCompile(`\$?\$\{(env|secret):([^}]*)\}`)
	// foreignReference matches other tools' spellings, such as ${X}, ${{ env.X }} and $env:X.
	foreignReference = regexp.MustCompile(`\$\{+ *(?i:env[:.] *)?([A-Za-z_]\w*)[^}]*\}|\$\{?env:(\w+)|\$\(([A-Z_][A-Z0-9_]*)\)`)
	// credentialField matches the fields that name a file of credentials.
	credentialField = regexp.MustCompile(`(_file|\.tls_ca|\.tls_cert|\.tls_key)$`)
	// pathField matches the fields that hold file paths. Elsewhere ~/ may start a topic or password.
	pathField = regexp.MustCompile(`^secrets\.|(^|[._])(path|file|dir|groups|tls_ca|tls_cert|tls_key)$`)
	// urlField matches the fields that hold URLs, which cannot start or end with white space.
	urlField = regexp.MustCompile(`(^|[._])url$`)
)

// variables resolves references in the fields whose path starts with pathPrefix.
type variables struct {
	lookup      func(name string) (string, bool)
	pathPrefix  string
	pathPattern *regexp.Regexp // if set, the path must also match
}

// shouldExpand reports whether references are expanded at path. Some longshore commands need
// only part of the file.
func (d *decoder) shouldExpand(path string) bool {
	return strings.HasPrefix(path, d.env.pathPrefix) && (d.env.pathPattern == nil || d.env.pathPattern.MatchString(path))
}

// expand replaces the references in a scalar. The problems that it reports never
// include the expanded values, which may be secrets.
func (d *decoder) expand(n *yaml.Node, path string) (string, bool) {
	if !d.shouldExpand(path) {
		return n.Value, true
	}
	return d.substitute(n, path)
}

func (d *decoder) substitute(n *yaml.Node, path string) (string, bool) {
	before := len(d.problems)
	d.warnSuspiciousLiteral(n, path, reference.ReplaceAllString(n.Value, " "))
	s := reference.ReplaceAllStringFunc(n.Value, func(text string) string {
		m := reference.FindStringSubmatch(text)
		switch {
		case m[1] == "secret" && d.secrets == nil:
			d.warnSuspiciousLiteral(n, path, text)
			return text
		case text[1] == '$':
			return text[1:]
		case m[1] == "secret":
			return d.lookupSecret(n, path, m[2])
		}
		return d.lookupVariable(n, path, m[2])
	})
	if urlField.MatchString(path) {
		s = strings.TrimSpace(s)
	}
	if strings.HasPrefix(s, "~") && pathField.MatchString(path) {
		s = d.expandHome(n, path, s)
	}
	return s, len(d.problems) == before
}

// lookupVariable returns the value of NAME or NAME:-DEFAULT.
func (d *decoder) lookupVariable(n *yaml.Node, path, text string) string {
	name, fallback, hasDefault := strings.Cut(text, ":-")
	value, set := d.env.lookup(name)
	switch {
	case name == "":
		d.fail(n, path, "write ${env:NAME}", "${env:} names no environment variable")
	case strings.Contains(fallback, "{"):
		d.fail(n, path, "use plain text", "the default of %s contains a brace or another reference", name)
	case hasDefault && value == "":
		return fallback
	case !set && strings.ContainsAny(name, ":=|, "):
		d.fail(n, path, "write ${env:NAME} or ${env:NAME:-DEFAULT}", "invalid variable reference")
	case !set:
		d.inputUnavailable = true
		d.fail(n, path, "set it, or write $${env:"+name+"} for the literal string", "the environment variable %s is not set", name)
	}
	return value
}

// findSecrets indexes the secrets section in advance, because references to a secret
// may come earlier in the file.
func (d *decoder) findSecrets(root *yaml.Node) {
	scratch := &decoder{positions: map[string]Position{}} // a throwaway decoder, because the main pass reports the problems
	scratch.eachPair(root, "", "", func(_, section *yaml.Node, path string) {
		if path == "secrets" {
			d.secrets = map[string]*yaml.Node{}
			scratch.eachPair(unalias(section), path, "", func(key, file *yaml.Node, _ string) { d.secrets[key.Value] = unalias(file) })
		}
	})
}

// lookupSecret returns the content of a file in the secrets section.
func (d *decoder) lookupSecret(n *yaml.Node, path, name string) string {
	source := d.secrets[name]
	switch {
	case strings.HasPrefix(path, "secrets."):
		d.fail(n, path, "use a file path", "cannot refer to a secret")
		return ""
	case source == nil:
		d.fail(n, path, "add it to secrets", "unknown secret %q", name)
		return ""
	}
	file, ok := d.substitute(source, "secrets."+name)
	if !ok {
		return ""
	}
	// Cache the value, because the file may be a pipe, which can be read only once.
	value, ok := d.secretValues[name]
	if !ok {
		var err error
		if value, err = readSecret(file); err != nil {
			d.inputUnavailable, d.incomplete = true, true
			d.fail(source, "secrets."+name, "give the path of a UTF-8 file that holds the secret", "%v", err)
			return ""
		}
		d.secretValues[name] = value
	}
	if credentialField.MatchString(path) {
		// This field takes a path. If the secret is not one, fail now, because a later
		// "file not found" error would print it.
		if _, err := os.Stat(value); err != nil {
			d.fail(n, path, "give the secret file's own path", "takes a path, but gets the content of secret %q", name)
			return ""
		}
	}
	return value
}

// expandHome expands a leading ~/, unless the working directory has an entry named ~.
func (d *decoder) expandHome(n *yaml.Node, path, s string) string {
	if !strings.HasPrefix(s, "~/") || !d.shouldExpand(path) && !strings.HasPrefix(path, "secrets.") {
		return s
	}
	if _, err := os.Lstat("~"); err == nil {
		d.warn(n, path, "write ${env:"+homeVariable+"} for the home directory", "~ refers to the directory of that name in the working directory")
		return s
	}
	home, _ := d.env.lookup(homeVariable)
	if home == "" {
		d.fail(n, path, "use an absolute path", "cannot expand ~ because %s is not set", homeVariable)
	}
	return home + s[1:]
}

// warnSuspiciousLiteral warns if s is used literally but looks like a mistyped
// reference or has stray quoting. s may be a password, so the warning quotes at most a
// variable name.
func (d *decoder) warnSuspiciousLiteral(n *yaml.Node, path, s string) {
	isSet := func(name string) bool { _, ok := d.env.lookup(name); return ok }
	name := ""
	if m := foreignReference.FindStringSubmatch(s); m != nil {
		name = m[1] + m[2] + m[3]
	} else if bare, ok := strings.CutPrefix(s, "$"); ok && isSet(bare) {
		name = bare
	}
	switch {
	case name == "file" || name == "secret":
		d.warn(n, path, "add secrets: {NAME: PATH} to the service file and write ${secret:NAME}", "contains a reference that is not expanded")
	case name != "":
		if name != strings.ToUpper(name) && !isSet(name) {
			name = "NAME"
		}
		d.warn(n, path, "write ${env:"+name+"} to insert the environment variable", "contains a reference that is not expanded")
	case !strings.HasPrefix(n.ShortTag(), "!!"):
		d.warn(n, path, "quote the value, or write ${env:NAME} for a variable", "starts with a YAML tag, which is ignored")
	case n.Style == 0 && (strings.HasPrefix(s, "“") || strings.HasPrefix(s, "‘")):
		d.warn(n, path, "use straight quotes", "has typographic quotes, which become part of the value")
	}
}

// SPDX-License-Identifier: Apache-2.0

package process

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/internal/base/childproc"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

// allowedEnv returns the host environment variables that every plugin inherits: paths,
// user, locale, trusted certificates and Go runtime limits. Others, especially proxies
// and credentials, must be listed in Options.Env.
func allowedEnv() []string {
	return append(systemEnv(),
		"PATH", "HOME", "USER", "LOGNAME", "TMPDIR",
		"LANG", "LANGUAGE", "LC_ALL", "LC_CTYPE", "LC_MESSAGES", "LC_TIME", "LC_NUMERIC", "LC_COLLATE",
		"TZ", "SSL_CERT_FILE", "SSL_CERT_DIR",
		"GOMEMLIMIT", "GOMAXPROCS", "GODEBUG",
	)
}

// Inherited returns the names of the host's environment variables that a plugin inherits. The parameter
// allowed lists the names and patterns that the user has added.
func Inherited(allowed []string) []string {
	return matchEnv(append(allowedEnv(), allowed...)...)
}

// EnvProblem is a likely mistake in the variables that the user has allowed a plugin to inherit.
type EnvProblem struct{ Message, Fix string }

// CheckEnv returns a problem for each pattern in "listed" that passes no variable. It adds one problem if
// variables in "asked" (requested by the plugin) are set but not passed on. Variables in "implied" are passed
// on without being listed.
func CheckEnv(listed, implied, asked []string) (problems []EnvProblem) {
	add := func(message, fix string) { problems = append(problems, EnvProblem{message, fix}) }
	for _, pattern := range listed {
		switch name, _, hasValue := strings.Cut(pattern, "="); {
		case hasValue: // leave the value out of the message, because it may be a secret
			add(fmt.Sprintf("the entry for %q has a value, and passes nothing", name), "list only the name, and set the variable for the host")
		case pattern == "*":
			add(`"*" passes nothing`, `list names, or prefixes such as "AWS_*"`)
		case len(matchEnv(pattern)) == 0:
			add(fmt.Sprintf("no environment variable %q is set", pattern), "set it, or remove it from the list")
		}
	}
	passed := Inherited(slices.Concat(listed, implied))
	withheld := slices.DeleteFunc(matchEnv(asked...), func(name string) bool { return slices.Contains(passed, name) })
	if len(withheld) > 0 {
		slices.Sort(withheld)
		add("the plugin asks for environment variables that it does not get: "+strings.Join(slices.Compact(withheld), ", "),
			"list those that you trust it with in Plugin.Env, the endpoint's env or --env")
	}
	return problems
}

// matchEnv returns the names of the host's variables that match a pattern. A pattern is a name, or
// a prefix followed by *. A * alone matches nothing, because it would pass every secret.
func matchEnv(patterns ...string) []string {
	var names []string
	entries := os.Environ()
	for _, pattern := range patterns {
		prefix, isPrefix := strings.CutSuffix(childproc.EnvKey(pattern), "*")
		for _, entry := range entries {
			name, _, _ := strings.Cut(entry, "=")
			if key := childproc.EnvKey(name); key == childproc.EnvKey(pattern) || isPrefix && prefix != "" && strings.HasPrefix(key, prefix) {
				names = append(names, name)
			}
		}
	}
	return names
}

// Environ returns the environment that Start would give a plugin, for callers that run
// one themselves. extraNames lists additional host variables to pass on. startupEnv
// holds the NAME=value entries for the handshake.
func Environ(extraNames, startupEnv []string, runDir string) []string {
	return environ(extraNames, startupEnv, runDir, false)
}

// environ builds a plugin's environment from the allow-list, extraNames and startupEnv,
// in that order. If a name repeats, the last value wins.
func environ(extraNames, startupEnv []string, runDir string, stdio bool) []string {
	var env []string
	for _, name := range Inherited(extraNames) {
		env = append(env, name+"="+os.Getenv(name))
	}
	env = append(env, startupEnv...)
	env = append(env, listenEnv()...)
	env = append(env, handshake.EnvRunDir+"="+runDir)
	if stdio {
		env = append(env, handshake.EnvStdio+"=1")
	}

	// Remove duplicate names, because programs disagree on which value wins: C
	// libraries use the first, and others may use the last.
	seen := map[string]bool{}
	var unique []string
	for _, entry := range slices.Backward(env) {
		name, _, _ := strings.Cut(entry, "=")
		if key := childproc.EnvKey(name); !seen[key] {
			seen[key] = true
			unique = append(unique, entry)
		}
	}
	slices.Reverse(unique)
	return unique
}

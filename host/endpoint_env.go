// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/host/internal/errtext"
	"github.com/longshore-go/longshore/internal/fallback"
	"github.com/longshore-go/longshore/internal/process"
)

// pluginEnv returns the variables that the user has allowed a plugin to inherit. The plugin's
// description has no part in that, or a plugin could grant itself secrets.
func pluginEnv(p Plugin, settings []byte) []string {
	return slices.Concat(p.Env, fallback.For(p.Name).Env(settings))
}

// checkEnv warns of variables that are allowed but not set, and of those that the plugin asks for
// but may not have.
func (a *attachedEndpoint) checkEnv() (found []Finding) {
	p := a.config.plugin
	if p.InProcess != nil {
		return nil
	}
	warn := func(message, fix string) {
		f := a.newFinding()
		f.Warning, f.Option, f.Places = true, "Plugin.Env", locationStrings(a.config.location)
		f.Message, f.Fix = errtext.Screenful(message), fix
		found = append(found, f)
	}
	for _, pattern := range p.Env {
		switch name, _, hasValue := strings.Cut(pattern, "="); {
		case hasValue: // the value may be a secret
			warn(fmt.Sprintf("the entry for %q has a value, and passes nothing", name), "list only the name, and set the variable for the host")
		case pattern == "*":
			warn(`"*" passes nothing`, `list names, or prefixes such as "AWS_*"`)
		case len(process.MatchEnv(pattern)) == 0:
			warn(fmt.Sprintf("no environment variable %q is set", pattern), "set it, or remove it from the list")
		}
	}
	inherited := process.Inherited(pluginEnv(p, a.settings))
	withheld := slices.DeleteFunc(process.MatchEnv(a.spec.GetEnv()...), func(name string) bool { return slices.Contains(inherited, name) })
	if len(withheld) > 0 {
		slices.Sort(withheld)
		warn("the plugin asks for environment variables that it does not get: "+strings.Join(slices.Compact(withheld), ", "),
			"list those that you trust it with in Plugin.Env, the endpoint's env or --env")
	}
	return found
}

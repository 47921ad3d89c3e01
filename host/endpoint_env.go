// SPDX-License-Identifier: Apache-2.0

package host

import (
	"slices"

	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/internal/plugin/fallback"
	"github.com/longshore-go/longshore/internal/plugin/process"
)

// pluginEnv returns the variables that the user has allowed a plugin to inherit. It ignores the plugin's
// own requests for variables, so that a plugin cannot grant itself access to secrets.
func pluginEnv(p Plugin, settings []byte) []string {
	return slices.Concat(p.Env, fallback.For(p.Name).Env(settings))
}

// checkEnv warns of variables that are allowed but not set, and of those that the plugin asks for
// but is not allowed to inherit.
func (a *attachedEndpoint) checkEnv() (found []Finding) {
	p := a.config.plugin
	if p.InProcess != nil {
		return nil
	}
	for _, problem := range process.CheckEnv(p.Env, fallback.For(p.Name).Env(a.settings), a.spec.GetEnv()) {
		f := a.newFinding()
		f.Warning, f.Option, f.Places = true, "Plugin.Env", locationStrings(a.config.location)
		f.Message, f.Fix = errtext.Screenful(problem.Message), problem.Fix
		found = append(found, f)
	}
	return found
}

// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/app/serve"
	"github.com/longshore-go/longshore/internal/base/childproc"
)

func (a *App) addAdminFlags(cmd *cobra.Command) *serve.Admin {
	s := &serve.Admin{Lookup: a.Lookup, Stderr: a.Err}
	cmd.Flags().StringVar(&s.Address, "admin", "", serve.AdminHelp)
	cmd.Flags().StringSliceVar(&s.Hosts, "admin-host", nil, serve.AdminHostHelp)
	return s
}

// rewordServeError converts the usage and signal errors of package serve to the CLI's own.
func rewordServeError(cmd *cobra.Command, err error) error {
	if aborted, ok := errors.AsType[*host.SignalError](err); ok {
		return &interruptedError{aborted.Signal}
	}
	if errors.As(err, new(*serve.UsageError)) {
		return &usageError{cmd.CommandPath(), err}
	}
	return err
}

// withoutTokens removes the admin tokens from a handler's environment, because handler
// output is logged.
func withoutTokens(environ []string) []string {
	return slices.DeleteFunc(slices.Clone(environ), func(v string) bool {
		name, value, _ := strings.Cut(v, "=")
		name = childproc.EnvKey(name)
		isLink := name == adminVariable && strings.Contains(value, tokenFragment)
		return isLink || name == serve.TokenVariable || name == serve.ReadTokenVariable
	})
}

// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/longshore-go/longshore/internal/plugin/process"
)

// These match the placeholder for a flag's value in the help, such as FILE in --payload-file FILE.
var (
	filePlaceholder      = regexp.MustCompile(`(?i)file|path|command`)
	directoryPlaceholder = regexp.MustCompile(`(?i)dir`)
)

// completeWith makes the shell complete a flag's value with the result of f.
func completeWith(cmd *cobra.Command, flag string, f cobra.CompletionFunc) {
	if err := cmd.RegisterFlagCompletionFunc(flag, f); err != nil {
		panic(err) // the flag is not declared, or already has a completion function
	}
}

// completeValues makes the shell offer a fixed set of values for a flag. It skips empty strings.
func completeValues[T ~string](cmd *cobra.Command, flag string, values ...T) {
	var offers []string
	for _, value := range values {
		if value != "" {
			offers = append(offers, string(value))
		}
	}
	completeWith(cmd, flag, cobra.FixedCompletions(offers, cobra.ShellCompDirectiveNoFileComp))
}

// completeList is like completeValues, for a flag that takes several values with commas between them.
func completeList(cmd *cobra.Command, flag string, values ...string) {
	completeWith(cmd, flag, func(_ *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
		earlier := typed[:strings.LastIndex(typed, ",")+1]
		var offers []string
		for _, value := range values {
			if !slices.Contains(strings.Split(earlier, ","), value) {
				offers = append(offers, earlier+value)
			}
		}
		return offers, cobra.ShellCompDirectiveNoFileComp
	})
}

// installedTransports is a completion function. It starts no plugin.
func installedTransports(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	var names []string
	for _, p := range process.List() {
		if !p.Hidden {
			names = append(names, p.Name)
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}

// completeOtherFlags sets the completion for all flags of cmd and its subcommands that have none yet. The
// shell offers files or directories if the flag's help asks for one, and otherwise nothing.
func completeOtherFlags(cmd *cobra.Command) {
	complete := func(f *pflag.Flag) {
		if _, done := cmd.GetFlagCompletionFunc(f.Name); done {
			return
		}
		directive := cobra.ShellCompDirectiveNoFileComp
		switch placeholder, _ := pflag.UnquoteUsage(f); {
		case filePlaceholder.MatchString(placeholder):
			directive = cobra.ShellCompDirectiveDefault
		case directoryPlaceholder.MatchString(placeholder):
			directive = cobra.ShellCompDirectiveFilterDirs
		}
		completeWith(cmd, f.Name, cobra.FixedCompletions(nil, directive))
	}
	cmd.Flags().VisitAll(complete)
	cmd.PersistentFlags().VisitAll(complete)
	for _, child := range cmd.Commands() {
		completeOtherFlags(child)
	}
}

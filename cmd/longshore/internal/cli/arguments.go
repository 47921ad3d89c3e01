// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/longshore-go/longshore/internal/client/pgclient"
)

// maxSuggestionDistance is the largest edit distance at which a command name is
// suggested. Swapping two adjacent letters has distance 2.
const maxSuggestionDistance = 2

// noArgs rejects positional arguments. If cmd has subcommands, it reports the first
// argument as an unknown command and suggests similar ones.
func noArgs(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	if !cmd.HasSubCommands() {
		return fmt.Errorf("%s takes no arguments, got %q", cmd.CommandPath(), args[0])
	}
	text := fmt.Sprintf("unknown command %s for %q", quoteArg(args[0]), cmd.CommandPath())
	cmd.SuggestionsMinimumDistance = maxSuggestionDistance
	if suggestions := cmd.SuggestionsFor(args[0]); len(suggestions) > 0 {
		text += ": did you mean " + strings.Join(suggestions, " or ") + "?"
	}
	return errors.New(text)
}

// quoteArg quotes an argument for an error, unless it may be a misplaced database address.
func quoteArg(arg string) string {
	if pgclient.MayHoldPassword(arg) {
		return "(hidden, because it may hold a password)"
	}
	return strconv.Quote(arg)
}

// exactlyOne requires exactly one argument. name describes the argument in errors.
func exactlyOne(name string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		switch len(args) {
		case 0:
			return fmt.Errorf("%s is missing", name)
		case 1:
			return nil
		}
		return fmt.Errorf("expected one %s, got %d arguments", name, len(args))
	}
}

// durationValue is a duration flag whose parse error gives examples.
type durationValue time.Duration

func durationFlag(cmd *cobra.Command, into *time.Duration, name string, fallback time.Duration, usage string) {
	*into = fallback
	cmd.Flags().Var((*durationValue)(into), name, usage)
}

// Set implements pflag.Value.
func (d *durationValue) Set(text string) error {
	v, err := time.ParseDuration(text)
	if err != nil {
		return errors.New("use a duration such as 5s or 1m30s")
	}
	*d = durationValue(v)
	return nil
}

// Type implements pflag.Value.
func (*durationValue) Type() string { return "duration" }

// String implements pflag.Value. Zero is "0", so that pflag omits the default from the
// help.
func (d *durationValue) String() string {
	if *d == 0 {
		return "0"
	}
	return time.Duration(*d).String()
}

// showPlainBooleans makes the help of root and its subcommands show --yes instead of --yes[=true|false].
// pflag adds that suffix if a flag's value has the method IsBoolFlag, so a wrapper hides the method.
func showPlainBooleans(root *cobra.Command) {
	printUsage := root.UsageFunc()
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Value.Type() == "bool" {
				f.Value = struct{ pflag.Value }{f.Value}
			}
		})
		return printUsage(cmd)
	})
}

// splitWords splits a command line into words. It supports shell quotes and
// backslashes, but no expansions.
func splitWords(line string) ([]string, error) {
	var (
		list    []string
		word    strings.Builder
		inWord  bool // a word has started; it may be empty, as in ''
		quote   rune
		escaped bool // the previous character was a backslash
	)
	for _, r := range line {
		switch {
		case escaped:
			if quote == '"' && !strings.ContainsRune("\"\\$`", r) {
				word.WriteByte('\\')
			}
			word.WriteRune(r)
			escaped = false
		case r == '\\' && quote != '\'' && r != os.PathSeparator: // a Windows path keeps its backslashes
			inWord, escaped = true, true
		case r == quote:
			quote = 0
		case quote != 0:
			word.WriteRune(r)
		case r == '\'' || r == '"':
			inWord, quote = true, r
		case strings.ContainsRune(" \t\n", r):
			if inWord {
				list = append(list, word.String())
			}
			word.Reset()
			inWord = false
		default:
			word.WriteRune(r)
			inWord = true
		}
	}
	if quote != 0 || escaped {
		return nil, errors.New("unterminated quote or backslash")
	}
	if inWord {
		list = append(list, word.String())
	}
	if len(list) == 0 {
		return nil, errors.New("the command is empty")
	}
	return list, nil
}

// SPDX-License-Identifier: Apache-2.0

package config

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

var (
	// quotedEscape matches the escapes that POSIX recognizes between double quotes.
	quotedEscape = regexp.MustCompile("\\\\(?:([$`\"\\\\])|\n)")
	shellSyntax  = regexp.MustCompile("[|&;<>`*]|\\$[A-Za-z_(]")

	shellVariable = regexp.MustCompile(`\$\{(\w+)\}|^\$([A-Z_][A-Z0-9_]{2,})$`)
	scriptFlag    = regexp.MustCompile(`^-[a-z]*[ce]$`)
)

// decodeCommand decodes a program and its arguments from a list or a string.
func (d *decoder) decodeCommand(n *yaml.Node, path string, v reflect.Value) {
	before := len(d.problems)
	var words []string
	switch n.Kind {
	case yaml.ScalarNode:
		words = d.splitCommand(n, path)
	case yaml.SequenceNode:
		for i, arg := range n.Content {
			arg = unalias(arg)
			if arg.Kind != yaml.ScalarNode || isNull(arg) {
				d.fail(arg, path+"["+strconv.Itoa(i)+"]", "quote it", "is %s, not a string", kindOf(arg))
			}
			if !d.visit(arg) {
				return
			}
			words = append(words, arg.Value)
		}
	default:
		d.fail(n, path, "use a list, such as [jq, .id], or a string", "is %s", kindOf(n))
	}
	switch {
	case len(d.problems) > before:
	case len(words) == 0 || words[0] == "":
		d.fail(n, path, "name a program", "is empty")
	default:
		words[0] = d.expandHome(n, path, words[0])
		d.warnUnexpanded(n, path, words)
		v.Set(reflect.ValueOf(words))
	}
}

// splitCommand splits a string into words with POSIX quoting, but without escapes on Windows. It refuses
// unquoted shell syntax such as | or >, which the program would otherwise receive as an argument.
func (d *decoder) splitCommand(n *yaml.Node, path string) (words []string) {
	const useShell = "quote it, or run a shell: " + shellExample
	inWord := false
	for _, token := range commandToken.FindAllString(strings.TrimSpace(n.Value), -1) {
		switch blank := strings.TrimSpace(token) == ""; {
		case token == "\\\n":
			continue
		case blank && !strings.Contains(token, "\n"):
			inWord = false
			continue
		case token == `"` || token == `'` || token == `\` && backslashEscapes:
			d.fail(n, path, "close it, or use a list", "has an unmatched %s", token)
			return nil
		case token[0] == '\'', token[0] == '"' && !backslashEscapes:
			token = token[1 : len(token)-1]
		case token[0] == '"':
			token = quotedEscape.ReplaceAllString(token[1:len(token)-1], "$1")
		case token[0] == '\\' && backslashEscapes:
			token = token[1:]
		case blank:
			d.fail(n, path, useShell, "contains a line break, but commands run without a shell")
			return nil
		case shellSyntax.MatchString(token):
			d.fail(n, path, useShell, "contains %.1s, but commands run without a shell", shellSyntax.FindString(token))
			return nil
		case !inWord:
			token = d.expandHome(n, path, token)
		}
		if !inWord {
			words, inWord = append(words, ""), true
		}
		words[len(words)-1] += token
	}
	return words
}

// warnUnexpanded warns about variable references that the command would receive
// literally.
func (d *decoder) warnUnexpanded(n *yaml.Node, path string, words []string) {
	script := slices.ContainsFunc(words, scriptFlag.MatchString)
	for _, word := range words {
		name := ""
		if m := reference.FindStringSubmatch(word); m != nil {
			name, _, _ = strings.Cut(m[2], ":")
		} else if m := shellVariable.FindStringSubmatch(word); m != nil && !script {
			name = m[1] + m[2]
		}
		if name != "" {
			d.warn(n, path, "commands inherit the environment, so "+fmt.Sprintf(variableAdvice, name), "references are not expanded in commands")
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"strings"

	"github.com/longshore-go/longshore/cmd/longshore/internal/cli"
)

const commandsIntro = "# Commands and flags\n\n" +
	"This page has the `--help` of every `longshore` command. [Command line](../cli.md) shows how to use them.\n"

// commandsPage returns the help of every command, exactly as the program prints it.
func commandsPage() (string, error) {
	var page strings.Builder
	page.WriteString(commandsIntro)
	for _, command := range cli.Commands() {
		var help strings.Builder
		app := &cli.App{
			Args:   append(strings.Fields(command)[1:], "--help"),
			Out:    &help,
			Err:    &help,
			Lookup: func(string) (string, bool) { return "", false },
		}
		if app.Main() != cli.ExitOK {
			return "", fmt.Errorf("%s --help failed: %s", command, &help)
		}
		level := "##"
		if strings.Count(command, " ") > 1 {
			level = "###"
		}
		fmt.Fprintf(&page, "\n%s %s\n\n```text\n%s```\n", level, command, &help)
	}
	return page.String(), nil
}

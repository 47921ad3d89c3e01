// SPDX-License-Identifier: Apache-2.0

// Command genreference writes the generated pages of the manual into a directory: the settings of
// each bundled transport, the fields of a service file, and the help of every command.
//
//	genreference DIRECTORY
package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

//go:generate go run . ../../../../docs/reference/generated

const notice = "<!-- Generated from the code by make generate. Do not edit. -->\n"

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "genreference:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 1 {
		return errors.New("expected one DIRECTORY; run it through make generate")
	}
	commands, err := commandsPage()
	if err != nil {
		return err
	}
	pages := map[string]string{"cli": commands, "service-file": serviceFilePage().String()}
	for _, t := range transports() {
		pages[t.name] = t.page().String()
	}
	for name, text := range pages {
		if err := os.WriteFile(filepath.Join(args[0], name+".md"), []byte(text+"\n"+notice), 0o644); err != nil {
			return err
		}
	}
	return nil
}

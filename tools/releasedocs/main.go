// SPDX-License-Identifier: Apache-2.0

// Command releasedocs writes the manual and the third-party notices of a release archive.
// tools/dist.sh runs it in the repository's root:
//
//	go list -deps -json PROGRAM... | releasedocs DIRECTORY GIT-REVISION
//
// With -site, it writes the pages and the navigation from which tools/site.sh builds the site:
//
//	releasedocs -site CHECKOUT DIRECTORY
package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "releasedocs:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) == 3 && args[0] == "-site" {
		return writeSite(os.DirFS(args[1]), args[2])
	}
	if len(args) != 2 {
		return errors.New("expected DIRECTORY and GIT-REVISION; run it through make dist or make docs")
	}
	text, err := notices(os.Stdin)
	if err != nil {
		return err
	}
	if err := copyManual(os.DirFS("."), args[0], args[1]); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(args[0], "THIRD_PARTY_NOTICES.txt"), text, 0o644)
}

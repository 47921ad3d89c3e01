// SPDX-License-Identifier: Apache-2.0

// Command releasedocs writes the manual and the third-party notices of a release archive.
// tools/dist.sh runs it in the repository's root:
//
//	go list -deps -json PROGRAM... | releasedocs DIRECTORY GIT-REVISION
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
	if len(args) != 2 {
		return errors.New("expected DIRECTORY and GIT-REVISION; run it through make dist")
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

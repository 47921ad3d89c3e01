// SPDX-License-Identifier: Apache-2.0

// Command longshore runs messaging services from YAML files, inspects their retries and
// dead letters, and manages transport plugins. Run longshore --help to list its
// commands.
//
// The commands are defined in internal/cli.
package main

import (
	"os"

	"github.com/longshore-go/longshore/cmd/longshore/internal/cli"
)

func main() { os.Exit(cli.FromProcess().Main()) }

// SPDX-License-Identifier: Apache-2.0

// Command longshore-transport-postgres is the PostgreSQL transport as a plugin. With the argument
// --migrations, it prints the SQL that creates or upgrades the transport's schema.
package main

import (
	"fmt"
	"os"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/postgres"
)

func main() {
	if len(os.Args) != 2 || os.Args[1] != "--migrations" {
		pluginapi.Serve(postgres.New())
		return
	}
	if _, err := os.Stdout.WriteString(postgres.MigrationSQL()); err != nil {
		fmt.Fprintln(os.Stderr, "print the migrations:", err)
		os.Exit(1)
	}
}

// SPDX-License-Identifier: Apache-2.0

//go:build integration

package main

import (
	"log"
	"os"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/postgres"
)

// TestMain starts a temporary PostgreSQL. In your own module, leave out this file and set DATABASE_URL.
func TestMain(m *testing.M) {
	var server postgres.Shared
	url, err := server.URL()
	if err != nil {
		log.Fatal(err)
	}
	defer server.Close()
	os.Setenv("DATABASE_URL", url)
	m.Run()
}

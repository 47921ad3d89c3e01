// SPDX-License-Identifier: Apache-2.0

//go:build integration

package postgres_test

import (
	"os"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/paralleltest"
	pgtest "github.com/longshore-go/longshore/internal/testkit/postgres"
)

var server pgtest.Shared

func TestMain(m *testing.M) {
	paralleltest.AtMost(8)
	os.Exit(leaktest.Run(m, server.Close))
}

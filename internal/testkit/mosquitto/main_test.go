// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mosquitto_test

import (
	"os"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
)

var shared mosquitto.Shared

func TestMain(m *testing.M) { os.Exit(leaktest.Run(m, shared.Close)) }

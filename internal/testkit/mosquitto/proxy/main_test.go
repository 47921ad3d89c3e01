// SPDX-License-Identifier: Apache-2.0

//go:build integration

package proxy_test

import (
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// SPDX-License-Identifier: Apache-2.0

package fate_test

import (
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

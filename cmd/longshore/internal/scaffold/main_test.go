// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

func TestMain(m *testing.M) {
	programtest.HideInstalled()
	leaktest.Main(m)
}

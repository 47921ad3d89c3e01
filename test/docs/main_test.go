// SPDX-License-Identifier: Apache-2.0

//go:build unix

package docs_test

import (
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

func TestMain(m *testing.M) {
	programtest.HideInstalled()
	m.Run()
}

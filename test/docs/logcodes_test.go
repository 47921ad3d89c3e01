// SPDX-License-Identifier: Apache-2.0

//go:build unix

package docs_test

import (
	"math"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

func TestEveryLogCodeIsDocumented(t *testing.T) {
	// A row has a code, a level, a meaning and advice.
	row := regexp.MustCompile("(?m)^\\| `(L-[A-Z-]+)` \\|(?: [^|]+ \\|){3}$")
	documented := map[string]bool{}
	for _, m := range row.FindAllStringSubmatch(filetest.Text(t, "../../docs/reference/log-codes.md"), -1) {
		documented[m[1]] = true
	}
	defined := map[string]bool{}
	for code := fate.LogNone + 1; code < math.MaxUint8; code++ {
		if name := code.String(); strings.HasPrefix(name, "L-") {
			defined[name] = true
		}
	}
	if diff := cmp.Diff(documented, defined); diff != "" {
		t.Errorf("log-codes.md (-documented +defined):\n%s", diff)
	}
}

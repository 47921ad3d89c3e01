// SPDX-License-Identifier: Apache-2.0

package faulty_test

import (
	"slices"
	"testing"

	"github.com/longshore-go/longshore/internal/plugin/conform"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/paralleltest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

func TestMain(m *testing.M) {
	paralleltest.AtMost(4) // the cases mostly wait
	leaktest.Main(m)
}

// run runs the given cases, or the whole suite if there are none. After the suite has inspected
// the plugin, it calls the function prepared once for each case that it considers.
func run(t *testing.T, s conform.Subject, prepared func(), cases ...string) []conform.Result {
	t.Helper()
	host := programtest.Path(t, "github.com/longshore-go/longshore/internal/plugin/conform/longshore-conform-host")
	r, err := conform.Run(t.Context(), s, conform.Options{
		Only: func(id string) bool {
			prepared()
			return len(cases) == 0 || slices.Contains(cases, id)
		},
		Host:       func() ([]string, error) { return []string{host}, nil },
		NoChecksum: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(r.Results) < len(cases) {
		t.Fatalf("only %d of the cases %q exist", len(r.Results), cases)
	}
	for _, c := range r.Results {
		t.Log(c.Status, c.Case, c.Time, c.Reason, c.Notes, c.Faults)
	}
	return r.Results
}

// SPDX-License-Identifier: Apache-2.0

package retries

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/text/term"
)

// failingHandlers returns the running service's problems about failing handlers. Their retries may not be in
// the journal.
func (s *Store) failingHandlers(ctx context.Context) ([]host.Problem, error) {
	problems, err := s.Builtin.Problems(ctx)
	return slices.DeleteFunc(problems, func(p host.Problem) bool { return p.Kind != "handlers_failing" }), err
}

func failingText(problems []host.Problem) string {
	var b strings.Builder
	for _, p := range problems {
		fmt.Fprintf(&b, "%s. %s\n", term.Escape(p.Headline, valueLimit), term.Escape(p.Impact, valueLimit))
		if p.Error != "" {
			fmt.Fprintf(&b, "Latest error: %s\n", term.Escape(p.Error, valueLimit))
		}
		b.WriteString("\n")
	}
	return b.String()
}

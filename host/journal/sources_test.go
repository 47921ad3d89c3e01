// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/journal/sources"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

func TestAdminForgetsTheSourcesOfAKilledHost(t *testing.T) {
	path := tempPath(t)
	j := openAt(t, path)
	must(sources.Update(t.Context(), j.Sources(), func(s *sources.State) error {
		s.Apply(&sources.Report{Starting: true, Readings: []sources.Reading{{Source: stored.Source{Endpoint: "in"}}}})
		return nil
	}))
	store := adminAt(t, path).Sources()
	forget := func(s *sources.State) error { return s.Forget(core.Destination{Endpoint: "in"}) }
	_, err := sources.Update(t.Context(), store, forget)
	errorContains(t, err, "still uses it")

	check(t, j.Close()) // like SIGKILL, Close releases the lock without recording that the host has stopped
	_, err = sources.Update(t.Context(), store, forget)
	check(t, err)
	equal(t, len(must(sources.Read(t.Context(), store)).Sources), 0)
}

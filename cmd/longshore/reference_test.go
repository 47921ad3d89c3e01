// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
)

// The generator of these pages has its own list of each transport's structs, which could miss one.
func TestGeneratedPagesListTheSettingsOfThePlugins(t *testing.T) {
	t.Parallel()
	described := regexp.MustCompile(`(?m)^  (\S+)`)
	documented := regexp.MustCompile("(?m)^### `(.+)`\n\n.") // a heading with its description
	for _, name := range transports {
		r := finish(t, command(t, "plugin", "describe", name))
		_, settings, found := strings.Cut(r.out, "Endpoint settings")
		if !found {
			t.Fatalf("%s describes no settings: %+v", name, r)
		}
		page := filetest.Text(t, "../../docs/reference/generated/"+name+".md")
		if diff := cmp.Diff(captures(described, settings), captures(documented, page)); diff != "" {
			t.Errorf("%s (-plugin +page); give each setting a doc tag, update internal/genreference and run make generate:\n%s", name, diff)
		}
	}
}

// captures returns the first group of each match.
func captures(pattern *regexp.Regexp, text string) []string {
	var all []string
	for _, match := range pattern.FindAllStringSubmatch(text, -1) {
		all = append(all, match[1])
	}
	return all
}

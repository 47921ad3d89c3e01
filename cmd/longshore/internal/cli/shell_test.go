// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"strings"
	"testing"
)

func TestShellToolsRejectBadArguments(t *testing.T) {
	for line, want := range map[string]string{
		"pub service.yaml orders":                    "expected SERVICE_FILE ENDPOINT NAME",
		"pub postgres://db/shop orders x":            "is a URL, not a service file",
		"pub -t file a two words":                    `unexpected argument "words"`,
		"pub -t file a x -f payload":                 "cannot be combined",
		"pub -t file a x --lines":                    "cannot be combined",
		"pub -t file a --lines -n 2":                 "cannot be combined",
		"pub -t file a -f absent":                    "read payload",
		"pub -t file a -f /dev/zero":                 "exceeds 64 MiB",
		"pub -t file a x -H k=v":                     "use key:value",
		"pub -t file a x --key=":                     "give one key",
		"pub -t file a x --key k -H partition-key:l": "cannot be combined",
		"sub -t file a -s path":                      "use key=value",
		"sub -t file a -s amqp://u:pw@h?x=1":         "use key=value",
		"sub -t file a -n 0":                         "use 1 or more",
		"request -t file a --timeout 0":              "use 100ms to 10m",
	} {
		if status, _, errs := call(t, strings.Fields(line)...); status != ExitUsage || !strings.Contains(errs, want) {
			t.Errorf("%s: got status %d and %q, want %q", line, status, errs, want)
		}
	}
}

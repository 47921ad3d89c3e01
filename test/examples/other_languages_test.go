// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package examples

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
)

// guideStep matches a code block, or the request to stop the latest service.
var guideStep = regexp.MustCompile(codeBlock.String() + `|\*\*Stop longshore\*\*`)

// TestOtherLanguagesGuide follows the guide in a copy of its examples, which uses the test's ports.
func TestOtherLanguagesGuide(t *testing.T) {
	t.Parallel()
	const examples = "../../examples/other-languages"
	dir := filepath.Join(t.TempDir(), "other-languages")
	port := func() string { return fmt.Sprint(freeport.Hold(t)) }
	r := reader{local: strings.NewReplacer(
		"bin/servers.env", startServer(t, "postgres"), "$PWD/bin", bin, "examples/other-languages", dir,
		"1883", fmt.Sprint(mosquitto.Start(t, mosquitto.Config{}).Port()), "8080", port(),
	)}
	for _, name := range []string{"server.py", "worker.mjs", "../python-worker/worker.py"} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		filetest.Write(t, path, r.local.Replace(filetest.Text(t, filepath.Join(examples, name))))
	}

	var server *daemon.Server
	for _, m := range guideStep.FindAllStringSubmatch(filetest.Text(t, "../../docs/guides/other-languages.md"), -1) {
		switch language, body := m[1], m[2]; {
		case language == "":
			stopCleanly(t, r.latest)
		case language == "yaml":
			name := strings.Fields(body)[1]
			if diff := cmp.Diff(body, filetest.Text(t, filepath.Join(examples, name))); diff != "" {
				t.Errorf("%s (-guide +example):\n%s", name, diff)
			}
			filetest.Write(t, filepath.Join(dir, name), r.local.Replace(body))
		case language == "js":
			if !strings.Contains(filetest.Text(t, filepath.Join(examples, "worker.mjs")), strings.TrimSpace(body)) {
				t.Errorf("worker.mjs does not have this excerpt:\n%s", body)
			}
		case language == "text":
			awaitOutput(t, body, r.latest.Output)
		case language == "console":
			r.checkSession(t, r.local.Replace(body))
		case language == "sh" && strings.HasPrefix(body, "python3 "):
			server = startScript(t, r.profile+"exec "+body, "listening")
		case language == "sh" && strings.HasPrefix(body, "longshore run "):
			r.latest = startScript(t, r.profile+"exec "+r.local.Replace(body), "host is ready")
		case language == "sh":
			r.enter(t, r.local.Replace(body))
		default:
			t.Fatalf("cannot follow a code block of type %q", language)
		}
	}
	for order := 1; order <= 20; order++ {
		awaitOutput(t, fmt.Sprintf("shipped order %d (message ...)", order), server.Output)
	}
}

// SPDX-License-Identifier: Apache-2.0

package tools_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestLinkedTestProgramIsReusedUntilADependencyChanges(t *testing.T) {
	script, err := filepath.Abs("toolexec.sh")
	check(t, err)
	module, cache := t.TempDir(), t.TempDir()
	t.Setenv("LINK_CACHE", cache)
	write(t, module+"/go.mod", "module shop\ngo 1.26")
	write(t, module+"/shop_test.go", `package shop; import "shop/stock"; func init() { println(stock.Item) }`)
	testWith := func(item string) os.FileInfo {
		write(t, module+"/stock/stock.go", `package stock; var Item = "`+item+`"`)
		wantRun(t, 0, item, "go", "test", "-C", module, "-vet=off", "-toolexec", "'"+script+"'")
		programs, _ := filepath.Glob(cache + "/*/*")
		if len(programs) != 1 {
			t.Fatalf("the cache has %q, want one program", programs)
		}
		info, err := os.Stat(programs[0])
		check(t, err)
		return info
	}
	first := testWith("bread")
	if !testWith("bread").ModTime().Equal(first.ModTime()) {
		t.Error("the unchanged program was linked again")
	}
	testWith("cheese")
}

func TestReleaseCheckContinuesAfterAFailureAndReportsIt(t *testing.T) {
	fakeProgram(t, "make", `[ "$1" != crash ]`)
	logs := t.TempDir()
	wantRun(t, 1, `crash +FAILED .*\nchaos +passed`, "./release-check.sh", logs, "crash", "chaos")
	wantRun(t, 0, `chaos +passed`, "./release-check.sh", logs, "chaos")
	wantRun(t, 2, `unknown part "kaos"`, "./release-check.sh", logs, "chaos", "kaos")
}

func TestReleaseCheckFailsIfABrokerDoesNotInstall(t *testing.T) {
	fakeProgram(t, "make", "true")
	fakeProgram(t, "micromamba", "false")
	fakeProgram(t, "go", "true")
	fakeProgram(t, "mvn", "mkdir jars")
	t.Setenv("GO", "go")
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	wantRun(t, 1, `kafka-\S+ +passed(?s:.*)mosquitto-\S+ +NOT RUN(?s:.*)chaos +passed`, "./release-check.sh", t.TempDir(), "brokers", "chaos")
}

func TestReleaseCheckRecordsTheCommit(t *testing.T) {
	for name, test := range map[string]struct{ changedBefore, make, want string }{
		"clean":          {make: "true", want: "abc123"},
		"dirty":          {changedBefore: "M go.mod", make: `: >"$CHANGES"`, want: "abc123-dirty"},
		"changed midway": {make: `echo M go.mod >"$CHANGES"`, want: "abc123-dirty"},
	} {
		t.Run(name, func(t *testing.T) {
			logs := t.TempDir()
			t.Setenv("CHANGES", logs+"/changes")
			write(t, logs+"/changes", test.changedBefore)
			fakeProgram(t, "git", `if [ "$1" = status ]; then cat "$CHANGES"; else echo abc123; fi`)
			fakeProgram(t, "make", test.make)
			wantRun(t, 0, `chaos +passed +`+test.want+` `, "./release-check.sh", logs, "chaos")
			wantRun(t, 0, `on commit `+test.want+`: passed\n$`, "cat", logs+"/chaos.log")
		})
	}
}

func TestReportsForOneServerCheckItsVersionAndTotals(t *testing.T) {
	// The script runs in a checkout with a fake server and a fake suite.
	checkout := t.TempDir()
	write(t, checkout+"/tools/reports.sh", read(t, "reports.sh"))
	write(t, checkout+"/tools/conformance/kafka.yaml", "brokers: BROKER_URL")
	write(t, checkout+"/tools/conformance/pipe.yaml", "")
	write(t, checkout+"/docs/internals/conformance.md", "| `pipe` | | 5 | 0 | 0 | 0 |\n| `kafka` | | 9 | 0 | 2 | 1 |")
	write(t, checkout+"/bin/longshore-broker", "#!/bin/sh\nprintf '127.0.0.1:1\\n3.7.2\\n'; exec tail -f /dev/null")
	write(t, checkout+"/bin/longshore", `#!/bin/sh
		for report; do :; done
		echo "**$TOTALS**" >"$report"
		exit "$STATUS"`)
	const documented = "9 passed, 0 failed, 2 not applicable, 1 not proved"
	for name, test := range map[string]struct {
		server, totals, suiteStatus string
		wantStatus                  int
		want                        string
	}{
		"as documented":   {"kafka-3.7.2", documented, "0", 0, `reports version 3.7.2\n`},
		"major version":   {"kafka-3", documented, "0", 0, `reports version 3.7.2\n`},
		"another version": {"kafka-3.7.21", documented, "0", 1, `reports version 3.7.2, not 3.7.21`},
		"all transports":  {"", documented, "0", 1, `< pipe 5 0 0 0\n---\n> pipe 9 0 2 1\n`},
		"unknown server":  {"kafak-3.7.2", documented, "0", 2, `no transport uses kafak`},
		"failed suite":    {"kafka-3.7.2", documented, "1", 1, `reports version 3.7.2\n`},
		"less is proved":  {"kafka-3.7.2", "8 passed, 0 failed, 2 not applicable, 2 not proved", "0", 1, `> kafka 8 0 2 2`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("CONFORM_SERVER", test.server)
			t.Setenv("TOTALS", test.totals)
			t.Setenv("STATUS", test.suiteStatus)
			wantRun(t, test.wantStatus, test.want, checkout+"/tools/reports.sh", t.TempDir())
		})
	}
}

func TestManualNamesEachVersionThatTheReleaseCheckRuns(t *testing.T) {
	page := read(t, "../docs/reference/tested.md")
	for _, part := range brokerParts(t) {
		name, version, _ := strings.Cut(part, "-")
		if name == "mosquitto" {
			name = "mqtt"
		}
		// The row links to the transport's page, and its third cell is for the release check.
		row := `(?m)^\|[^|]*\(transports/` + name + `\.md\)[^|]*\|[^|]*\|[^|]* ` + regexp.QuoteMeta(version) + `[.,]? `
		if !regexp.MustCompile(row).MatchString(page) {
			t.Errorf("docs/reference/tested.md does not name %s in the column of the release check", part)
		}
	}
}

// brokerParts returns the parts of the release check that run a broker, such as "kafka-3.7.2".
func brokerParts(t *testing.T) []string {
	t.Helper()
	list := regexp.MustCompile(`(?m)^brokers='(.+)'$`).FindStringSubmatch(read(t, "release-check.sh"))
	if list == nil {
		t.Fatal("release-check.sh has no list of brokers")
	}
	return strings.Fields(list[1])
}

func TestPlatformCheckFailsIfOnePlatformDoesNotCompile(t *testing.T) {
	fakeProgram(t, "make", "true")
	fakeProgram(t, "go", `[ "$GOARCH" != arm ]`)
	t.Setenv("GO", "go")
	t.Setenv("PLATFORMS", "linux/arm darwin/arm64")
	wantRun(t, 1, `platforms +FAILED`, "./release-check.sh", t.TempDir(), "platforms")
	t.Setenv("PLATFORMS", "darwin/arm64")
	wantRun(t, 0, `platforms +passed`, "./release-check.sh", t.TempDir(), "platforms")
}

func TestTierFailsIfAnyModuleFails(t *testing.T) {
	fakeProgram(t, "go", `if [ "$3" = . ]; then printf 'FAIL\tmain\t2.0s\n'; exit 1; fi; printf 'ok  \tnested\t10.0s\n'`)
	t.Setenv("GO", "go")
	t.Setenv("TESTED_MODULES", "./nested")
	wantRun(t, 1, `10 s  nested\n +2 s  main\n\nFailed:\nFAIL\tmain`, "./test.sh", "default")
	wantRun(t, 0, `10 s  nested\n$`, "./test.sh", "default", "./nested")
}

func TestIntegrationTierLeavesOutPackagesWithoutTaggedTests(t *testing.T) {
	fakeProgram(t, "go", `case $1 in
		list) for dir in host internal/text/settingvalue test/docs; do echo "$PWD/$dir"; done ;;
		test) echo "$@" ;;
		esac`)
	t.Setenv("GO", "go")
	t.Setenv("TESTED_MODULES", "")
	wantRun(t, 0, ` integration \./test/docs\n`, "./test.sh", "integration")
}

func TestIntegrationTierRunsPostgreSQLApartFromOtherBrokers(t *testing.T) {
	fakeProgram(t, "go", `case $1 in
		list) for dir in test/crash plugins/postgres plugins/pulsar host/pgjournal; do echo "$PWD/$dir"; done ;;
		test) echo "$@" ;;
		esac`)
	t.Setenv("GO", "go")
	t.Setenv("TESTED_MODULES", "")
	const runs = ` integration \./plugins/pulsar\n.* integration \./test/crash\n.* integration \./plugins/postgres \./host/pgjournal\n`
	wantRun(t, 0, runs, "./test.sh", "integration")
}

func TestIntegrationTierRunsOnlyTaggedTests(t *testing.T) {
	script, err := filepath.Abs("testexec.sh")
	check(t, err)
	t.Chdir(t.TempDir())
	write(t, "a_test.go", "//go:build integration && linux\nfunc TestBroker(t *testing.T) {}\nfunc Example() {}")
	write(t, "b_test.go", "func TestBrokerURL(t *testing.T) {}")
	write(t, "c_test.go", "//go:build integration\nfunc FuzzPeer(f *testing.F) {}")
	wantRun(t, 0, regexp.QuoteMeta("run -test.run ^(TestBroker|Example|FuzzPeer)$\n"), script, "integration", "echo", "run")
}

func TestRaceDetectorRunsFakeTimersOnOneThread(t *testing.T) {
	script, err := filepath.Abs("testexec.sh")
	check(t, err)
	for dir, want := range map[string]string{
		"host":       `^run -test.cpu 1\n$`,
		"test/crash": `^run\n$`,
	} {
		t.Run(dir, func(t *testing.T) {
			t.Chdir("../" + dir)
			wantRun(t, 0, want, script, "race", "echo", "run")
		})
	}
}

// fakeProgram puts a shell script first on PATH.
func fakeProgram(t *testing.T, name, script string) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, name), "#!/bin/sh\n"+script)
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

func wantRun(t *testing.T, status int, pattern, program string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != status || !regexp.MustCompile(pattern).Match(out) {
		t.Fatalf("%v: got the error %v and\n%s\nwant status %d and %q", cmd.Args, err, out, status, pattern)
	}
}

func write(t *testing.T, path, content string) {
	t.Helper()
	check(t, os.MkdirAll(filepath.Dir(path), 0o700))
	check(t, os.WriteFile(path, []byte(content+"\n"), 0o700))
}

func read(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	check(t, err)
	return string(content)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

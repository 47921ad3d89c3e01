// SPDX-License-Identifier: Apache-2.0

package tools_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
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

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// SPDX-License-Identifier: Apache-2.0

package pulsarbroker

import (
	"crypto/sha256"
	_ "embed"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

//go:embed pom.xml
var pom []byte

//go:embed log4j2.xml
var logConfig []byte

const installHint = "run make needs"

// cacheDir returns the directory that tools/pulsar.sh fills. It holds the jars of
// pom.xml in jars/, and classes.jsa, a class archive that cuts startup time to a third.
func cacheDir() (string, error) {
	root := os.Getenv("XDG_CACHE_HOME")
	if root == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", fmt.Errorf("find the cache: %w", err)
		}
		root = filepath.Join(home, ".cache")
	}
	sum := sha256.Sum256(pom)
	dir := filepath.Join(root, "longshore", "pulsar", hex.EncodeToString(sum[:8]))
	if _, err := os.Stat(filepath.Join(dir, "jars")); err != nil {
		return "", fmt.Errorf("Pulsar's jars are missing: %w: %s", err, installHint) //nolint:staticcheck // Pulsar is a proper noun
	}
	return dir, nil
}

// installation returns the directory of Pulsar's jars, and the JVM flags that load their class
// archive. Set LONGSHORE_PULSAR to a directory of jars to test another version, without an archive.
func installation() (jarDir string, flags []string, err error) {
	if dir := os.Getenv("LONGSHORE_PULSAR"); dir != "" {
		return dir, nil, nil
	}
	cache, err := cacheDir()
	if err != nil {
		return "", nil, err
	}
	return filepath.Join(cache, "jars"), []string{"-XX:SharedArchiveFile=" + filepath.Join(cache, "classes.jsa")}, nil
}

// javaCommand returns a function that creates a java command with Pulsar's class path and JVM
// flags. It writes the logging configuration to dir. main is the main class and its arguments.
func javaCommand(c Config, dir string, main ...string) (func() *exec.Cmd, error) {
	program, err := exec.LookPath("java")
	if err != nil {
		return nil, errors.New("java is missing: " + installHint)
	}
	jarDir, args, err := installation()
	if err != nil {
		return nil, err
	}
	jars, err := filepath.Glob(filepath.Join(jarDir, "*.jar"))
	if err != nil {
		return nil, fmt.Errorf("list the jars: %w", err)
	}
	if c.Archive != "" {
		args = []string{"-XX:ArchiveClassesAtExit=" + c.Archive}
	}
	args = append(args, jvmFlags...)
	if !c.Load {
		args = append(args, lightJVMFlags...)
	}
	// A killed JVM leaves temporary files behind. Put them in dir, which is removed
	// afterwards.
	args = append(args, "-Djava.io.tmpdir="+dir)
	logFile := filepath.Join(dir, "log4j2.xml")
	if err := os.WriteFile(logFile, logConfig, 0o600); err != nil {
		return nil, err
	}
	args = append(args, "-Dlog4j.configurationFile="+logFile, "-cp", strings.Join(jars, ":"))
	args = append(args, main...)
	return func() *exec.Cmd { return exec.Command(program, args...) }, nil
}

// jvmFlags apply to every broker. Pulsar and its libraries need reflective access to
// these Java packages.
var jvmFlags = []string{
	"--add-opens=java.base/sun.net=ALL-UNNAMED", "--add-opens=java.base/java.nio=ALL-UNNAMED", "--add-opens=java.base/java.lang=ALL-UNNAMED",
	"--add-opens=java.base/java.util=ALL-UNNAMED", "--add-opens=java.base/jdk.internal.misc=ALL-UNNAMED",
	"--add-opens=java.base/jdk.internal.platform=ALL-UNNAMED", "--add-opens=java.management/sun.management=ALL-UNNAMED",
	"-Dio.netty.tryReflectionSetAccessible=true", "-XX:-UsePerfData", "-Xlog:disable", "-Xms64m", "-Xmx1g", "-XX:MaxDirectMemorySize=1g",
	"-XX:+ExitOnOutOfMemoryError",
}

// lightJVMFlags favor fast startup over throughput.
var lightJVMFlags = []string{"-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:ActiveProcessorCount=2"}

// RunJava runs a Java source file with Pulsar's jars on the class path.
func RunJava(tb testing.TB, source string, args ...string) {
	tb.Helper()
	command, err := javaCommand(Config{}, tb.TempDir(), append([]string{source}, args...)...)
	if err != nil {
		tb.Fatal(err)
	}
	if out, err := command().CombinedOutput(); err != nil {
		tb.Fatalf("run %s: %v\n%s", source, err, out)
	}
}

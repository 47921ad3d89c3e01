// SPDX-License-Identifier: Apache-2.0

//go:build integration

package interop

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// maxLineSize limits a line of the client's output. It is large enough for a hex-encoded 64 MiB record.
const maxLineSize = 256 << 20

// Program returns the path of the client. It fails the test if the client is not built.
func Program(tb testing.TB) string {
	tb.Helper()
	path, err := programPath()
	if err != nil {
		tb.Fatal(err)
	}
	return path
}

// programPath returns the path of the client binary, which tools/seastreamer.sh caches
// under a hash of its sources.
func programPath() (string, error) {
	_, file, _, ok := runtime.Caller(0)
	if !ok {
		return "", errors.New("find the client's sources: no caller")
	}
	dir := filepath.Join(filepath.Dir(file), "seastreamer")
	sources, err := filepath.Glob(filepath.Join(dir, "src", "*.rs"))
	if err != nil {
		return "", fmt.Errorf("find the client's sources: %w", err)
	}
	slices.Sort(sources)
	sum := sha256.New()
	for _, name := range append([]string{filepath.Join(dir, "Cargo.toml"), filepath.Join(dir, "Cargo.lock")}, sources...) {
		text, err := os.ReadFile(name)
		if err != nil {
			return "", fmt.Errorf("find the client's sources: %w", err)
		}
		sum.Write(text)
	}
	cache := os.Getenv("XDG_CACHE_HOME")
	if cache == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", fmt.Errorf("find the built client: %w", err)
		}
		cache = filepath.Join(home, ".cache")
	}
	path := filepath.Join(cache, "longshore", "seastreamer", hex.EncodeToString(sum.Sum(nil))[:16], "longshore-seastreamer")
	if _, err := os.Stat(path); err != nil {
		return "", fmt.Errorf("the SeaStreamer client is not built: run make needs: %w", err)
	}
	return path, nil
}

// line is one line of the client's output. Each line sets only one of the fields.
type line struct {
	Record
	End
	Header
	Beacon
	Ready bool `json:"ready"`
}

func parse(text []byte) (l line, err error) {
	if err := json.Unmarshal(text, &l); err != nil {
		return line{}, fmt.Errorf("parse a line of the client, %.100q: %w", text, err)
	}
	return l, nil
}

// checkPath fails the test if path has characters that the client would misread. The
// client parses the path as a comma-separated list of URLs.
func checkPath(tb testing.TB, path string) {
	tb.Helper()
	if strings.ContainsAny(path, ",?#% ") {
		tb.Fatalf("the SeaStreamer client does not take the path %s", path)
	}
}

func run(tb testing.TB, stdin []byte, args ...string) []line {
	tb.Helper()
	checkPath(tb, args[1])
	var out, log bytes.Buffer
	cmd := exec.CommandContext(tb.Context(), Program(tb), args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(stdin), &out, &log
	if err := cmd.Run(); err != nil {
		tb.Fatalf("run the SeaStreamer client, %s: %v\n%s", strings.Join(args, " "), err, &log)
	}
	var lines []line
	scan := bufio.NewScanner(&out)
	scan.Buffer(nil, maxLineSize)
	for scan.Scan() {
		l, err := parse(scan.Bytes())
		if err != nil {
			tb.Fatal(err)
		}
		lines = append(lines, l)
	}
	if err := scan.Err(); err != nil {
		tb.Fatalf("read the lines of the client: %v", err)
	}
	return lines
}

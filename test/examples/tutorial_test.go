// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package examples

import (
	"context"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// commandTimeout allows for downloads and a cold build on a busy machine.
const commandTimeout = 10 * time.Minute

var (
	// instruction matches a code block, a bold request to start or stop the shop, or a Go file's name.
	instruction = regexp.MustCompile(codeBlock.String() + `|\*\*(\w+) the shop\*\*( in terminal 4)?|` + "`(\\w+\\.go)`")
	// query matches read-only commands. They are polled, because their output may take a moment to change.
	query = regexp.MustCompile(` list\b|/metrics |/stock$`)
	// goRun matches the command that starts the shop, and the variables before it.
	goRun = regexp.MustCompile(`(.*)go run \.`)
)

// TestTutorial follows the tutorial as a reader would, in a new module. It uses the same servers as
// "make servers" and "make kafka".
func TestTutorial(t *testing.T) {
	t.Parallel()
	dir, postgresFile, kafkaFile := t.TempDir(), startServer(t, "postgres"), startServer(t, "kafka")

	address := func() string { return fmt.Sprint("127.0.0.1:", freeport.Hold(t)) }
	api := address()
	r := reader{
		dir:     dir,
		profile: "export SHOP_ADDRESS=" + api + "\n",
		local: strings.NewReplacer(
			"make ", "make -n ", "bin/servers.env", postgresFile, "$LONGSHORE_SRC/bin/kafka.env", kafkaFile, "../shop", dir,
			"127.0.0.1:8080", api, "127.0.0.1:8081", address(), "127.0.0.1:9090", address(), "127.0.0.1:9091", address(),
		),
	}
	for step := range strings.SplitSeq(filetest.Text(t, "../../docs/guides/tutorial.md"), "\n## ") {
		title, _, _ := strings.Cut(step, "\n")
		t.Log(title)
		r.follow(t, step)
	}

	t.Run("ends with the code of examples/shop", func(t *testing.T) {
		files, _ := filepath.Glob("../../examples/shop/*.go")
		for _, file := range files {
			// The example's broker.go chooses between the tutorial's two versions of that file.
			if strings.HasSuffix(file, "_test.go") || file == "../../examples/shop/broker.go" {
				continue
			}
			_, want, _ := strings.Cut(filetest.Text(t, file), "package main")
			_, got, _ := strings.Cut(filetest.Text(t, filepath.Join(dir, filepath.Base(file))), "package main")
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("%s (-example +tutorial):\n%s", file, diff)
			}
		}
	})
	stopCleanly(t, r.shop)
	r.profile += ". " + kafkaFile + "\n"
	t.Run("examples/shop ships on Kafka, under the endpoint name kafka", func(t *testing.T) {
		admin := address()
		shop := startScript(t, r.profile+"exec "+filepath.Join(bin, "shop")+" --admin "+admin, "host is ready")
		t.Cleanup(func() { stopCleanly(t, shop) })
		request(t, http.MethodPost, api+"/orders", `{"item": "rope", "quantity": 1}`)
		request(t, http.MethodPost, api+"/payments", `{"order": 5, "address": "Pier 4"}`)
		awaitOutput(t, "... shipped order=5", shop.Output)
		awaitOutput(t, `longshore_link_up{endpoint="kafka"} 1`, func() string { return request(t, http.MethodGet, admin+"/metrics", "") })
	})
	t.Run("README's service passes doctor and ships an order", func(t *testing.T) {
		shipping := filepath.Join(bin, "shipping")
		r.run(t, shipping+" doctor --strict --accept-risk journal:file_system") // the checkout may be in a container
		service := startScript(t, r.profile+"exec "+shipping, "host is ready")
		r.run(t, `longshore pub -t kafka -s brokers="$KAFKA_BROKERS" paid-orders '{"ID": "A-1", "Address": "Pier 4"}'`)
		awaitOutput(t, "... shipped order=A-1", service.Output)
	})
}

// startServer starts postgres or kafka, and returns the script that exports its address.
func startServer(t *testing.T, name string) string {
	file := filepath.Join(t.TempDir(), name+".env")
	server := startScript(t, fmt.Sprintf("exec '%s/longshore-shop' -%s '%s'", bin, name, file), "The server is ready")
	t.Cleanup(func() { stopCleanly(t, server) })
	return file
}

// reader holds the state of someone who follows the tutorial.
type reader struct {
	dir     string            // the directory of the new module
	local   *strings.Replacer // puts the test's paths and ports into commands
	profile string            // shell variables and functions defined so far; prefixed to each command
	file    string            // the Go file that the tutorial mentioned last
	shop    *daemon.Server    // the replica in terminal 2
	second  *daemon.Server    // the replica in terminal 4
	latest  *daemon.Server    // the replica that was started last, whose log the tutorial shows
}

func (r *reader) follow(t *testing.T, step string) {
	for _, m := range instruction.FindAllStringSubmatch(step, -1) {
		language, body, verb, terminal, file := m[1], m[2], m[3], m[4], m[5]
		switch {
		case file != "":
			r.file = filepath.Join(r.dir, file)
		case terminal != "":
			control(t, r.second, verb)
		case verb != "":
			control(t, r.shop, verb)
		case language == "go" && strings.HasPrefix(body, "package "):
			r.write(t, body)
		case language == "go":
			if !strings.Contains(filetest.Text(t, r.file), body) {
				t.Errorf("%s does not have this excerpt:\n%s", r.file, body)
			}
		case language == "diff":
			r.write(t, patch(t, filetest.Text(t, r.file), body))
		case language == "sh":
			r.enter(t, r.local.Replace(body))
		case language == "console":
			r.checkSession(t, r.local.Replace(body))
		case language == "text":
			awaitOutput(t, body, r.latest.Output)
		default:
			t.Fatalf("cannot follow a code block of type %q", language)
		}
	}
}

// control starts, stops or restarts the shop, according to verb.
func control(t *testing.T, shop *daemon.Server, verb string) {
	if verb != "Start" {
		stopCleanly(t, shop)
	}
	if verb != "Stop" {
		if err := shop.Start(); err != nil {
			t.Fatal(err)
		}
	}
}

func (r *reader) write(t *testing.T, content string) {
	filetest.Write(t, r.file, content)
}

func (r *reader) enter(t *testing.T, commands string) {
	switch {
	case strings.Contains(commands, "export "), strings.Contains(commands, "() {"):
		r.profile += commands
	case strings.Contains(commands, "--admin"):
		// Build and exec the shop, because "go run" would not pass on the signal that stops it.
		script := goRun.ReplaceAllString(commands, "go build -ldflags=-s\nexec env ${1}./shop")
		r.latest = startScript(t, r.profile+script, "host is ready")
		if strings.Contains(commands, "SHOP_ADDRESS=") {
			r.second = r.latest
		} else {
			r.shop = r.latest
		}
	default:
		r.run(t, commands)
	}
}

// checkSession runs each line that starts with $, and expects the lines that follow it.
func (r *reader) checkSession(t *testing.T, session string) {
	for _, entry := range strings.Split("\n"+session, "\n$ ")[1:] {
		command, want, _ := strings.Cut(entry, "\n")
		if query.MatchString(command) {
			awaitOutput(t, want, func() string { return r.run(t, command+" || true") })
		} else if got := r.run(t, command); !hasLines(got, want) {
			t.Fatalf("%s printed:\n%s\nwant:\n%s", command, got, want)
		}
	}
}

func (r *reader) run(t *testing.T, commands string) string {
	ctx, cancel := context.WithTimeout(t.Context(), commandTimeout)
	defer cancel()
	var log strings.Builder
	cmd := shell(ctx, r.profile+commands)
	cmd.Stderr, cmd.WaitDelay = &log, time.Minute
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", commands, err, out, &log)
	}
	return string(out)
}

// shell returns a command that runs a script in the checkout.
func shell(ctx context.Context, script string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "sh", "-ec", script)
	cmd.Dir = "../.."
	cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0", "GOWORK=off", "GOSUMDB=off", "LONGSHORE_PLUGIN_DIR=", "MAKEFLAGS=")
	return cmd
}

func startScript(t *testing.T, script, ready string) *daemon.Server {
	return daemon.Start(t, func(s *daemon.Server) error {
		s.Command = func() *exec.Cmd { return shell(context.Background(), script) }
		s.Ready = s.HasLogged(ready)
		return nil
	})
}

func stopCleanly(t *testing.T, s *daemon.Server) {
	if err := s.Process.Stop(); err != nil || s.Process.ExitCode() != 0 {
		t.Errorf("shutdown: %v, status %d", err, s.Process.ExitCode())
	}
}

func awaitOutput(t *testing.T, want string, output func() string) {
	if !waittest.Within(waittest.Timeout, func() bool { return hasLines(output(), want) }) {
		t.Fatalf("got:\n%s\nwant:\n%s", output(), want)
	}
}

// hasLines reports whether got has each line of want. Three dots match any text, and columns may have any width.
func hasLines(got, want string) bool {
	for line := range strings.Lines(want) {
		pattern := strings.Join(strings.Fields(regexp.QuoteMeta(line)), `[ \t]+`)
		pattern = strings.ReplaceAll(pattern, `\.\.\.`, `.*`)
		if !regexp.MustCompile(`(?m)^ *` + pattern + ` *$`).MatchString(got) {
			return false
		}
	}
	return true
}

// patch applies a diff whose hunks are separated by @@. Each must fit in exactly one place.
func patch(t *testing.T, source, diff string) string {
	for hunk := range strings.SplitSeq(diff, "@@\n") {
		var before, after string
		for line := range strings.Lines(hunk) {
			if line[0] != '+' {
				before += line[1:]
			}
			if line[0] != '-' {
				after += line[1:]
			}
		}
		if n := strings.Count(source, before); n != 1 {
			t.Fatalf("this hunk fits in %d places:\n%s", n, hunk)
		}
		source = strings.Replace(source, before, after, 1)
	}
	return source
}

// SPDX-License-Identifier: Apache-2.0

//go:build unix

package docs_test

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

// snippetHeader supplies the imports and the reader's own code that the manual's Go snippets leave out.
const snippetHeader = `package main

import (
	"context"
	"errors"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/host/schemaregistry"
	"github.com/longshore-go/longshore/host/service"
)

var pool *pgxpool.Pool
var journal *pgjournal.Journal

var newAPI func(pool, journal any) interface {
	http.Handler
	Close(context.Context) error
}
`

func TestEmbeddingGuide(t *testing.T) {
	const (
		orders  = `printf '[orders] {"ID":1,"Address":"Pier 4"}\n[orders] {"ID":2}\n'`
		shipped = `| shipped | 0] {"ID":1,"Address":"Pier 4"}`
		dead    = "order has no address"
		fails   = " 2>&1 && exit 1; true" // the dead letter fails the run
	)
	page := filetest.Text(t, "../../docs/reference/go-service.md")
	program := filetest.Text(t, "../../examples/quickstart/main.go")
	blockUnder := func(t *testing.T, heading, language string) string {
		_, rest, _ := strings.Cut(page, "# "+heading+"\n")
		return codeBlocks(t, rest, language)[0]
	}

	t.Run("go run finds the plugin", func(t *testing.T) {
		t.Parallel()
		run(t, newModule(t, program), orders+" | go run ."+fails, shipped)
	})
	t.Run("built directory runs after a move", func(t *testing.T) {
		t.Parallel()
		dir, build := newModule(t, program), blockUnder(t, "Service and plugins", "sh")
		// -trimpath would compile every dependency a second time, so the exact command gets only a dry run.
		run(t, dir, "export GOFLAGS=-n\n"+build)
		build = strings.Replace(build, " -trimpath", "", 1)
		run(t, dir, build+"mv dist moved\n"+orders+" | env -i moved/shop"+fails, shipped, dead)
	})
	t.Run("one binary needs no plugin", func(t *testing.T) {
		t.Parallel()
		dir := newModule(t, applyDiff(t, program, blockUnder(t, "One binary", "diff")))
		// With an empty environment, the program can neither find a plugin nor build one.
		run(t, dir, orders+" | go run -exec 'env -i' ."+fails, shipped, dead, "plugin process started")
	})
	t.Run("snippets compile", func(t *testing.T) {
		t.Parallel()
		dir := newModule(t, program)
		var snippets []string
		for _, name := range []string{"go-service", "retries", "guarantees", "journal", "postgres", "outbox", "schema-registry", "deployment"} {
			snippets = append(snippets, codeBlocks(t, filetest.Text(t, "../../docs/reference/"+name+".md"), "go")...)
		}
		guide := codeBlocks(t, filetest.Text(t, existingServiceGuide), "go")
		snippets = append(snippets, guide[len(guide)-1]) // its other blocks are part of an example
		// Skip the snippet that needs GORM. examples/database-sql tests it.
		snippets = slices.DeleteFunc(snippets, func(s string) bool { return strings.Contains(s, "gorm.DB") })
		writeFile(t, dir, "snippets.go", snippetHeader+strings.Join(snippets, ""))
		run(t, dir, "go list -export") // compiles without linking
	})
}

// newModule creates a user's module that depends on this checkout. It starts from
// the checkout's go.mod and go.sum so that it needs no network.
func newModule(t *testing.T, program string) string {
	t.Helper()
	const module = "github.com/longshore-go/longshore"
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	writeFile(t, dir, "main.go", program)
	writeFile(t, dir, "go.mod", filetest.Text(t, "../../go.mod"))
	writeFile(t, dir, "go.sum", filetest.Text(t, "../../go.sum"))
	edit := exec.CommandContext(t.Context(), "go", "mod", "edit", "-module=example.com/shop",
		"-require="+module+"@v0.0.0", "-replace="+module+"="+root,
		"-tool="+module+"/plugins/pipe/longshore-transport-pipe", filepath.Join(dir, "go.mod"))
	if out, err := edit.CombinedOutput(); err != nil {
		t.Fatalf("go mod edit: %v\n%s", err, out)
	}
	return dir
}

// run runs a shell script in dir and checks that it prints each wanted string once.
func run(t *testing.T, dir, script string, want ...string) {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
	cmd.Dir, cmd.Stderr = dir, &stderr
	cmd.Env = slices.Concat(cmd.Environ(), programtest.GoEnv(t), []string{"GOWORK=off"})
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", script, err, out, &stderr)
	}
	for _, w := range want {
		if n := strings.Count(string(out), w); n != 1 {
			t.Errorf("output has %q %d times, want once:\n%s%s", w, n, out, &stderr)
		}
	}
}

// applyDiff applies a diff whose hunks are separated by blank lines.
func applyDiff(t *testing.T, source, diff string) string {
	t.Helper()
	for hunk := range strings.SplitSeq(diff, "\n\n") {
		var before, after string
		for line := range strings.Lines(strings.TrimSuffix(hunk, "\n") + "\n") {
			if line[0] != '+' {
				before += line[1:]
			}
			if line[0] != '-' {
				after += line[1:]
			}
		}
		if !strings.Contains(source, before) {
			t.Fatalf("hunk does not apply:\n%s", hunk)
		}
		source = strings.Replace(source, before, after, 1)
	}
	return source
}

// codeBlocks returns the fenced blocks of a language. There must be at least one.
func codeBlocks(t *testing.T, markdown, language string) []string {
	t.Helper()
	var blocks []string
	for _, m := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(markdown, -1) {
		blocks = append(blocks, m[1])
	}
	if len(blocks) == 0 {
		t.Fatalf("found no %s block", language)
	}
	return blocks
}

func writeFile(t *testing.T, dir, name, content string) {
	t.Helper()
	filetest.Write(t, filepath.Join(dir, name), content)
}

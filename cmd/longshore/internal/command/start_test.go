// SPDX-License-Identifier: Apache-2.0

//go:build unix

package command

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func script(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "handler.sh")
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestFindExplainsBrokenScripts(t *testing.T) {
	for text, want := range map[string]string{
		"#!/bin/sh\r\ncat\r\n":          "CRLF",
		"#!/usr/bin/env sh\r\ncat\r\n":  "CRLF",
		"\ufeff#!/bin/sh\ncat\n":        "byte order mark",
		"#!/bin/sh -e\r\ncat\r\n":       "CRLF",
		"#!/no/such/shell\n":            `interpreter "/no/such/shell"`,
		"#! /usr/bin/env no-such-shell": `interpreter "no-such-shell"`,
	} {
		if _, err := Find(script(t, text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
	for _, text := range []string{"#!/bin/sh -e\n", "#!/usr/bin/env sh\n", "#!/usr/bin/env -S sh -e\n", "#!/usr/bin/env -S python3 -u\r\n"} {
		if _, err := Find(script(t, text)); err != nil {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestCommandThatCannotStart(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing.sh")
	for want, args := range map[string][]string{
		"#!/bin/sh":      {script(t, "cat\n")},
		"no such file":   {missing},
		"does not exist": {"/bin/sh", missing},
		"CRLF":           {"/bin/sh", script(t, "cat\r\n")},
	} {
		c, _ := shell(t, "")
		c.Path, c.Args = args[0], args[1:]
		if _, err := c.Run(t.Context(), input("x")); !errors.Is(err, ErrStart) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want ErrStart with %q", args, err, want)
		}
		if _, err := (&Pool{Command: c}).Run(t.Context(), input("x")); !errors.Is(err, ErrStart) {
			t.Errorf("%q, persistent: got %v, want ErrStart", args, err)
		}
	}
}

func TestFailedScriptKeepsItsStatusAndNamesLineEndings(t *testing.T) {
	c, _ := shell(t, "")
	c.Args = []string{"-e", script(t, "false x\r\n")}
	if _, err := c.Run(t.Context(), input("x")); !errors.Is(err, Status(1)) || !errors.Is(err, errCRLF) || errors.Is(err, ErrStart) {
		t.Errorf("got %v, want exit status 1 with advice about CRLF", err)
	}
}

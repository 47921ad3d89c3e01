// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package command

import (
	"errors"
	"os"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func node(t *testing.T, name, source string) *Command {
	t.Helper()
	path, err := Find("node")
	if err != nil {
		t.Fatal(err)
	}
	c, _ := shell(t, "")
	c.Path, c.Args = path, []string{filetest.Temp(t, name, source)}
	return c
}

func TestErrorOfNodeIsWhatItThrew(t *testing.T) {
	for source, want := range map[string]string{
		`console.error("Error: earlier"); throw new TypeError("no card")`:               "TypeError: no card",
		`throw new Error("first\nsecond", {cause: new Error("inner")})`:                 "Error: first",
		`throw Object.assign(new Error("large"), Array(500).fill("xxx"))`:               "Error: large",
		`Promise.reject(new RangeError("late"))`:                                        "RangeError: late",
		`throw "a string"`:                                                              "a string",
		`require("no-such-module")`:                                                     "Error: Cannot find module 'no-such-module'",
		`console.error(Object.assign(new Error("caught"), {code: 1})); process.exit(1)`: "Error: caught",
	} {
		_, err := node(t, "handler.js", source).Run(t.Context(), input("x"))
		if exit, ok := errors.AsType[*ExitError](err); !ok || exit.Stderr != want {
			t.Errorf("%s: got %v, want %q", source, err, want)
		}
	}
}

func TestNodeWorkerThatConnectsBeforeItReadsIsAnOutage(t *testing.T) {
	t.Chdir(t.TempDir())
	p := &Pool{Command: node(t, "worker.mjs", `
		import { existsSync } from "node:fs";
		import { createInterface } from "node:readline";
		import { setTimeout } from "node:timers/promises";

		await setTimeout(50);
		if (existsSync("down")) throw new Error("connection refused");
		const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
		const request = JSON.parse((await lines.next()).value);
		console.log(JSON.stringify({ id: request.id }));
		process.exit();`)}
	t.Cleanup(p.Close)
	workerPID(t, p)
	<-p.idle[0].exited
	filetest.Write(t, "down", "")
	down := wantOutage(t, p, "Error: connection refused")
	os.Remove("down")
	waittest.Until(t, "the outage ends", down.Recovered)
	workerPID(t, p)
}

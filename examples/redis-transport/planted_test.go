// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package main

import (
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/pluginapi/plugintest"
)

// This file tests the conformance suite, not the transport. Leave it out if you copy the example.

var planted = flag.Bool("planted", false, "build the plugin with each planted bug, and run the conformance suite")

// pluginVariable names the faulty plugin in a child process, whose test is expected to fail.
const pluginVariable = "LONGSHORE_PLANTED_PLUGIN"

// plantedBug replaces one piece of the plugin's source.
type plantedBug struct {
	name, caughtBy     string
	file, right, wrong string
}

const (
	subscribed = `sub.Capabilities.Durable = s.durable`
	// The planted bugs keep state across reconnects in environment variables.
	ifReconnected = subscribed + `; defer os.Setenv("CONSUMER", c.name); if previous := os.Getenv("CONSUMER"); previous != "" `
)

var plantedBugs = []plantedBug{
	{
		"blames the message for a denial", "publish/denied",
		"fault.go", `f.Code = core.FaultDenied`, `f.Code, f.Transient = core.FaultInvalid, false`,
	},
	{
		"blames the message for a full broker", "publish/full",
		"fault.go", `core.FaultExhausted, true`, `core.FaultTooLarge, false`,
	},
	{
		"starts at the end after a reconnect", "unsettled/outage",
		"consumer.go", subscribed, ifReconnected + `{ s.client.XGroupSetID(ctx, c.stream, c.group, "$") }`,
	},
	{
		"identities collide within a millisecond", "settle/identity",
		"consumer.go", `[]byte(e.id)`, `[]byte(timeOf(e.id).String())`,
	},
	{
		"deletes its previous consumer after a reconnect", "unsettled/outage",
		"consumer.go", subscribed, ifReconnected + `{ s.client.XGroupDelConsumer(ctx, c.stream, c.group, previous) }`,
	},
	{
		"deletes a dead consumer after one window", "unsettled/small-window",
		"take.lua", `#pending('-', '+', 1, owner) == 0`, `owner ~= 'requeued' and messages == 0`,
	},
	{
		"deletes its consumer at shutdown", "unsettled/after-close",
		"leave.lua", `me) == 0`, `me) >= 0`,
	},
	{
		"sends a batch to its first stream", "publish/mixed-batch",
		"session.go", `Stream: m.Message.Name`, `Stream: msgs[0].Message.Name`,
	},
	{
		"ignores that the broker is full", "publish/full",
		"fault.go", `f.Code, f.Transient = core.FaultExhausted, true`, `return nil`,
	},
	{
		"caps the stream", "publish/unread",
		"session.go", `Values: fieldsOf`, `MaxLen: 1000, Approx: true, Values: fieldsOf`,
	},
	{
		"trims the stream up to an ack", "unsettled/after-kill",
		"settle.lua", `redis.call('XDEL', stream, id)`, `redis.call('XTRIM', stream, 'MINID', id)`,
	},
	{
		"takes an extension for an ack", "settle/extend",
		"settle.go", `v.Kind != core.VerdictAck`, `v.Kind == core.VerdictRequeue`,
	},
}

// apply writes a copy of the source file with the bug in it, and returns the copy's path.
func (b plantedBug) apply(t *testing.T) string {
	source, err := os.ReadFile(b.file)
	if err != nil || strings.Count(string(source), b.right) != 1 {
		t.Fatalf("%s must contain %q once: %v", b.file, b.right, err)
	}
	return writeTemp(t, []byte(strings.Replace(string(source), b.right, b.wrong, 1)))
}

func (b plantedBug) build(t *testing.T) string {
	overlay, err := json.Marshal(map[string]any{"Replace": map[string]string{b.file: b.apply(t)}})
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "longshore-transport-redis")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-overlay", writeTemp(t, overlay), "-o", path).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return path
}

func writeTemp(t *testing.T, content []byte) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Each bug runs against the whole suite, so that the test also notices if the bug makes another case hang.
func TestPlantedBugsFailTheSuite(t *testing.T) {
	if path := os.Getenv(pluginVariable); path != "" {
		s := subject(t, path)
		s.Wait = 10 * time.Second // the suite detects a lost message only by timing out
		plugintest.Run(t, s)
		return
	}
	self := t.Name()
	failure := regexp.MustCompile(`--- FAIL: ` + self + `/(\S+)`)
	for _, bug := range plantedBugs {
		t.Run(bug.name, func(t *testing.T) {
			if !*planted {
				bug.apply(t)
				t.Skip("the bug still applies; make release-check runs it")
			}
			t.Parallel()
			child := exec.CommandContext(t.Context(), os.Args[0], "-test.run", self, "-test.timeout", "15m")
			child.Env = append(os.Environ(), pluginVariable+"="+bug.build(t))
			out, _ := child.CombinedOutput()
			var failed []string
			for _, match := range failure.FindAllSubmatch(out, -1) {
				failed = append(failed, string(match[1]))
			}
			t.Log("failed cases:", failed)
			if !slices.Contains(failed, bug.caughtBy) {
				t.Errorf("%s did not fail:\n%s", bug.caughtBy, out)
			}
		})
	}
}

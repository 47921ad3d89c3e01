// SPDX-License-Identifier: Apache-2.0

package servicetest

import (
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/pluginapi"
)

// Configure calls a transport directly to configure an endpoint named "in". The
// endpoint logs all levels to log. Both stdio and log may be nil.
func Configure(t testing.TB, transport pluginapi.Transport, set any, stdio *pluginapi.Stdio, log io.Writer) pluginapi.Endpoint {
	t.Helper()
	raw, err := pluginapi.EncodeSettings(set)
	if err != nil {
		t.Fatal(err)
	}
	if log == nil {
		log = io.Discard
	}
	e, err := transport.Configure(pluginapi.Settings{
		Options: pluginapi.NewOptions(raw), Endpoint: "in", Generation: 1, Stdio: stdio,
		Logger: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug})),
	})
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// Options encodes the options of a subscription or of a publish.
func Options(t testing.TB, o any) pluginapi.Options {
	t.Helper()
	options, err := pluginapi.EncodeOptions(o)
	if err != nil {
		t.Fatal(err)
	}
	return options
}

// CheckFinding checks that there is exactly one finding, that it has a fix, and that it contains all the
// words, which are separated by "; ". It returns a description of the mismatch, or "" if there is none.
func CheckFinding(got []pluginapi.Finding, warning bool, words string) string {
	if len(got) != 1 || got[0].Warning != warning || got[0].Fix == "" {
		return fmt.Sprintf("got %+v", got)
	}
	for w := range strings.SplitSeq(words, "; ") {
		if !strings.Contains(got[0].Option+" "+got[0].Message+" "+got[0].Fix, w) {
			return fmt.Sprintf("got %+v, which lacks %q", got[0], w)
		}
	}
	return ""
}

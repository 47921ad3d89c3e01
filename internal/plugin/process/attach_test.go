// SPDX-License-Identifier: Apache-2.0

package process

import (
	"context"
	"errors"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/internal/testkit/testplugin/control"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/internal/wire/handshake"
)

func TestReattachAddressPrefersTheEndpointToTheTransport(t *testing.T) {
	tests := []struct {
		env, name, endpoint string
		want                string
		ok                  bool
	}{
		{"", "mqtt", "in", "", false},
		{"mqtt=/a", "mqtt", "in", "/a", true},
		{"mqtt=/a", "mqtt", "", "/a", true},
		{"mqtt=/a, in=/b", "mqtt", "in", "/b", true},
		{"zmq=/a", "mqtt", "in", "", false},
		{"mqtt", "mqtt", "in", "", false},
		{"=/a", "mqtt", "", "", false},
	}
	for _, tt := range tests {
		t.Run(tt.env, func(t *testing.T) {
			t.Setenv(handshake.EnvReattach, tt.env)
			got, ok := reattachAddress(Options{Name: tt.name, Endpoint: tt.endpoint})
			if got != tt.want || ok != tt.ok {
				t.Errorf("got %q, %v", got, ok)
			}
		})
	}
}

func TestReattachRefusesUnusableAddresses(t *testing.T) {
	gone := filepath.Join(tempdir.Short(t), "socket")
	for _, address := range []string{"relative", "unix:relative", gone, ""} {
		t.Setenv(handshake.EnvReattach, "test="+address)
		_, err := Start(t.Context(), 1, optionsForMode(t, ""))
		var start *StartError
		if !errors.As(err, &start) || !strings.Contains(err.Error(), handshake.EnvReattach) {
			t.Errorf("%q: got %v", address, err)
		}
	}
}

// Only loopback addresses are allowed, because the link is not encrypted. dialTarget parses without dialing.
func TestReattachAddressMustBeLoopback(t *testing.T) {
	for address, want := range map[string]bool{"192.0.2.1:80": false, "example.org:80": false, "localhost:80": true, "[::1]:80": true} {
		if _, err := dialTarget(address); (err == nil) != want {
			t.Errorf("%s: got %v; want it accepted: %v", address, err, want)
		}
	}
}

func TestPluginRunWithoutAHostPrintsUsageOrItsDescription(t *testing.T) {
	tests := []struct {
		name string
		args []string
		code int
		out  string
		err  string
	}{
		{"nothing", nil, 1, "", "is a transport plugin of longshore"},
		{"describe", []string{"--describe"}, 0, `"name": "test"`, ""},
		{"unknown", []string{"--help"}, 1, "", "--listen"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
			defer cancel()
			cmd := exec.CommandContext(ctx, pluginPath(), tt.args...)
			var out, stderr strings.Builder
			cmd.Stdout, cmd.Stderr = &out, &stderr
			cmd.Env = []string{control.EnvMode + "="}
			_ = cmd.Run()
			if got := cmd.ProcessState.ExitCode(); got != tt.code || !strings.Contains(out.String(), tt.out) || !strings.Contains(stderr.String(), tt.err) {
				t.Errorf("status %d\n%s\n%s", got, out.String(), stderr.String())
			}
			if strings.Count(stderr.String(), "\n") > 1 {
				t.Error("more than one line")
			}
		})
	}
}

// SPDX-License-Identifier: Apache-2.0

//go:build unix

package docs_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

// transportProgram is a program that calls the register function from the manual page named in $PAGE.
const transportProgram = `package main

import (
	"context"
	"os"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/service"
)

var pages = map[string]func(*host.Host){}

func ship(context.Context, *host.Message[struct{ ID int }]) error { return nil }

func main() {
	service.Service{Name: "shipping", Journal: "shipping.db", Register: pages[os.Getenv("PAGE")]}.Main()
}
`

// transportFile is a format string that wraps a page's Go block. It takes the block, the page and a function name.
const transportFile = `package main

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
)

%s
var _ = core.Duration(time.Second)

func init() { pages[%q] = %s }
`

// transportPage returns a transport's page, with local servers and password files in its examples.
// The name nats-login selects the NATS page, with the login settings in its first examples.
func transportPage(t *testing.T, name string) string {
	t.Helper()
	name, withLogin := strings.CutSuffix(name, "-login")
	text := filetest.Text(t, "../../docs/reference/transports/"+name+".md")
	if withLogin {
		goLogin := strings.TrimSpace(codeBlocks(t, text, "go")[1])
		yamlLogin := regexp.MustCompile(`settings:\n(?: +.*\n)+`).FindString(codeBlocks(t, text, "yaml")[1])
		text = replaceFirst(t, text, `settings\.Settings\{[^}]*\}`, goLogin)
		text = replaceFirst(t, text, `settings: \{.*\}\n`, yamlLogin)
	}
	text = regexp.MustCompile(`\w+\.example\.com`).ReplaceAllString(text, "127.0.0.1")
	return regexp.MustCompile(`/run/secrets/\w+`).ReplaceAllString(text, "password")
}

// replaceFirst replaces the first match of pattern, which must have one.
func replaceFirst(t *testing.T, text, pattern, replacement string) string {
	t.Helper()
	match := regexp.MustCompile(pattern).FindString(text)
	if match == "" {
		t.Fatalf("the page has no match for %s", pattern)
	}
	return strings.Replace(text, match, replacement, 1)
}

func TestTransportExamplesPassDoctor(t *testing.T) {
	t.Parallel()
	pages := []struct {
		name   string
		noAcks bool // the transport has no acks, so it never passes --strict
		goOnly bool // the page has no plugin or service file of its own
	}{
		{name: "postgres"},
		{name: "kafka"},
		{name: "kafka-logins", goOnly: true},
		{name: "nats"},
		{name: "nats-login"},
		{name: "rabbitmq"},
		{name: "sqs"},
		{name: "pulsar"},
		{name: "mqtt"},
		{name: "file"},
		{name: "zmq", noAcks: true},
		{name: "pipe", noAcks: true},
	}
	dir := newModule(t, transportProgram)
	programs := []string{"./cmd/longshore"}
	for i, p := range pages {
		text := transportPage(t, p.name)
		register := fmt.Sprint("register", i)
		source := strings.ReplaceAll(codeBlocks(t, text, "go")[0], "register", register)
		writeFile(t, dir, p.name+".go", fmt.Sprintf(transportFile, source, p.name, register))
		if p.goOnly {
			continue
		}
		writeFile(t, dir, p.name+".yaml", codeBlocks(t, text, "yaml")[0])
		command, _, _ := strings.Cut(codeBlocks(t, text, "sh")[0], "\n")
		programs = append(programs, strings.TrimPrefix(command, "go mod edit -tool "))
	}
	if err := programtest.BuildInto(dir, slices.Compact(programs)...); err != nil {
		t.Fatal(err)
	}
	writeFile(t, dir, "password", "secret")
	writeFile(t, dir, "ship", "#!/bin/sh\n")
	run(t, dir, "chmod +x ship; go build")

	const aws = "AWS_EC2_METADATA_DISABLED=true " // also ensures that the SQS page's "AWS_*" pattern matches a variable
	for _, p := range pages {
		t.Run(p.name, func(t *testing.T) {
			doctor := fmt.Sprintf("doctor --offline --strict=%t ", !p.noAcks)
			run(t, dir, aws+"PAGE="+p.name+" ./shop "+doctor)
			if !p.goOnly {
				run(t, dir, aws+"./longshore "+doctor+p.name+".yaml")
			}
		})
	}
}

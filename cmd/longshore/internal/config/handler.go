// SPDX-License-Identifier: Apache-2.0

package config

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/longshore-go/longshore/pluginapi/credential"
)

// DefaultExecTimeout is how long a command or an HTTP request may take by default.
const DefaultExecTimeout = 30 * time.Second

// Handler handles the messages of a subscription, or those of one type. It is empty if they are
// only forwarded.
type Handler struct {
	Exec *Exec `json:"exec" doc:"Pass messages to a command, started for each message or persistent. A string or list in its place is the command."`
	HTTP *HTTP `json:"http" doc:"POST each message to a URL."`
}

// Exec is a command that handles messages.
type Exec struct {
	Command     []string `json:"command" format:"command" required:"true" doc:"The program and its arguments, run without a shell."`
	Persistent  bool     `json:"persistent" doc:"Keep the command running, and exchange one line of JSON in each direction per message."`
	Timeout     Duration `json:"timeout" doc:"Kill the command and its children after this long and retry the message. Default: 30s." min:"1ms"`
	TrimNewline bool     `json:"trim_newline" doc:"Remove one trailing newline from the command's output. Requires forward or reply."`
	SplitLines  bool     `json:"split_lines" doc:"Forward each non-empty line of the command's output as its own message. A tombstone without such lines is forwarded as a tombstone. The limit is 65,536 lines. If one publish fails, the retry repeats them all. Requires forward."`

	OnExit map[string]string `json:"on_exit" doc:"Outcomes by exit status, overriding the built-in mapping." like:"^([1-9]|[1-9][0-9]|1[0-9][0-9]|2[0-4][0-9]|25[0-5])$" as:"an exit status from 1 to 255" enum:"retry,drop,dead_letter,give_up,snooze,fail_fast"`
}

// HTTP is a web server that handles messages.
type HTTP struct {
	URL     string   `json:"url" required:"true" env:"true" doc:"The http or https URL to POST each message to."`
	Timeout Duration `json:"timeout" doc:"Cancel the request after this long and retry the message. Default: 30s." min:"1ms"`

	Headers  map[string]string `json:"headers" env:"true" doc:"Headers for every request, such as Authorization or Content-Type." like:"^[A-Za-z0-9][A-Za-z0-9_.-]*$" as:"an HTTP header name"`
	OnStatus map[string]string `json:"on_status" doc:"Outcomes by response status, overriding the built-in mapping. A status takes precedence over its class. The class 4xx leaves out statuses that are retried by default. With snooze or fail_fast, it does cover 401, 403, 404 and 407." like:"^[2-5]([0-9][0-9]|xx)$" as:"a status from 200 to 599, or a class such as 4xx" enum:"ack,retry,drop,dead_letter,give_up,snooze,fail_fast"`

	TokenFile      string `json:"token_file" env:"true" doc:"File with a bearer token for the Authorization header, read again when it changes."`
	credential.TLS `env:"true"`
}

// checkHandler checks one route of the subscription at path.
func (c *checker) checkHandler(path string, r Route) {
	switch exec, http := c.has(r.path(path)+".exec"), c.has(r.path(path)+".http"); {
	case exec && http:
		c.fail(r.path(path)+".http", "remove one of them", "cannot be combined with exec")
	case r.Exec != nil:
		c.checkExec(path, r)
	case r.HTTP != nil:
		c.checkHTTP(path, r)
	case exec || http || c.has(path+".forward"):
	case r.Subscription.Reply:
		c.fail(r.path(path), "add exec or http", "has no handler")
	case r.Type != "":
		c.fail(r.path(path), "add exec or http, or add forward to the subscription", "has no handler")
	case r.Subscription.From != "" || r.Subscription.Name != "":
		c.fail(path, "add exec, http or forward", "has no handler")
	}
}

func (c *checker) checkExec(path string, r Route) {
	for name, set := range map[string]bool{"trim_newline": r.Exec.TrimNewline, "split_lines": r.Exec.SplitLines} {
		if set && !c.has(path+".forward") && !r.Subscription.Reply {
			c.fail(r.path(path)+".exec."+name, "add forward, or remove it", "has no effect without forward")
		}
	}
	if !r.Exec.Persistent {
		c.checkSnoozeDelay(path, r)
	} else if len(r.Exec.OnExit) > 0 {
		c.fail(r.path(path)+".exec.on_exit", "remove it and set outcome in the reply", "has no effect on a persistent command")
	}
}

func (c *checker) checkHTTP(path string, r Route) {
	for name, value := range r.HTTP.Headers {
		at := r.path(path) + ".http.headers." + name
		switch {
		case strings.ContainsFunc(value, unicode.IsControl):
			c.fail(at, "remove it from the value", "contains a line break or another control character")
		case strings.EqualFold(name, "Content-Length"), strings.EqualFold(name, "Transfer-Encoding"):
			c.fail(at, "remove it", "is set automatically")
		case strings.EqualFold(name, "Authorization") && r.HTTP.TokenFile != "":
			c.fail(at, "remove one of them", "cannot be combined with token_file")
		}
	}
	if u, err := url.Parse(r.HTTP.URL); err == nil {
		if u.User != nil && r.HTTP.TokenFile != "" {
			c.fail(r.path(path)+".http.token_file", "remove one of them", "cannot be combined with a user name in url")
		}
		if u.Scheme == "http" && r.HTTP.TLS != (credential.TLS{}) {
			c.fail(r.path(path)+".http.url", "use https://, or remove the tls_ fields", "does not use TLS")
		}
	}
	for status, outcome := range r.HTTP.OnStatus {
		if outcome == OutcomeSnooze && c.file.SnoozeOf(r.Subscription) == nil && !c.has(path+".snooze") {
			c.fail(r.path(path)+".http.on_status."+status, "add snooze: {delay: 30s}", "snooze has no delay")
		}
	}
	c.warnIfClassOmitsStatuses(r.path(path)+".http.on_status.4xx", r)
}

// warnIfClassOmitsStatuses names the statuses that are retried although on_status gives 4xx
// another outcome.
func (c *checker) warnIfClassOmitsStatuses(path string, r Route) {
	class, omitted := r.HTTP.OnStatus["4xx"], c.file.RetriedClientErrors(r)
	if class == "" || class == OutcomeRetry || len(omitted) == 0 {
		return
	}
	c.warn(path, fmt.Sprintf("give each its own outcome, as in %s: %s or %[1]s: retry", omitted[0], class),
		fmt.Sprintf("does not apply to %s, so such a response is retried", oneOf(omitted)))
}

// RetriedClientErrors returns the sorted 4xx statuses that the HTTP handler of r retries by
// default. Only an on_status entry for the status itself changes that.
func (f *File) RetriedClientErrors(r Route) []string {
	statuses := []string{"408", "429"}
	// Authentication and routing errors are not the message's fault. An entry for 4xx covers
	// them only if it is snooze or fail_fast, which do not discard the message.
	if class := r.HTTP.OnStatus["4xx"]; class != OutcomeSnooze && class != OutcomeFailFast {
		statuses = append(statuses, "401", "403", "407")
		// A 404 may be permanent for this message, so retry it only if retries are limited.
		if f.HasRetryLimit(r.Subscription) {
			statuses = append(statuses, "404")
		}
	}
	slices.Sort(statuses)
	return slices.DeleteFunc(statuses, func(status string) bool { return r.HTTP.OnStatus[status] != "" })
}

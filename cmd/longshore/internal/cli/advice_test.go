// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/internal/testkit/memory/transport"
	"github.com/longshore-go/longshore/internal/testkit/memtest"
)

// remedies maps each command that the host recommends to a problem that the command must fix.
var remedies = map[string]struct {
	stage func(t *testing.T)
	args  string
	sent  int // the number of messages that the service publishes after the fix
}{
	"retries park":     {stage: func(t *testing.T) { forwardOrders(t, 0, "orders", "large", "a", "b") }, args: "1", sent: 2},
	"retries move":     {stage: func(t *testing.T) { forwardOrders(t, 0, "old", "a") }, args: "--subscription old --to orders", sent: 1},
	"retries cancel":   {stage: func(t *testing.T) { forwardOrders(t, 0, "old", "a") }, args: "--subscription old --yes"},
	"scheduled cancel": {stage: scheduleForOldEndpoint, args: "--endpoint old --yes"},
}

// controls are the recommended commands that need a running service. See TestAdvisedPauseAndResumeTakeEffect.
var controls = []string{"pause", "resume"}

func scheduleForOldEndpoint(t *testing.T) {
	writeJournal(t, "store", host.JournalBatch{Add: []host.JournalEntry{{Copy: host.Copy{To: core.Destination{Endpoint: "old", Name: "next"}}}}})
}

// forwardOrders runs a service on the journal "store" for five minutes of fake time, starting at the given
// hour. The destination refuses the payload "large", and the handler fails if the subscription is named "old".
// It returns the service's log and problem advice, and the number of messages published.
func forwardOrders(t *testing.T, hour int, subscription string, payloads ...string) (advice string, sent int) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Duration(hour) * time.Hour)
		j, err := journal.Open("store")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { j.Close() })
		in, out, log := hosttest.NewBroker(), memtest.Broker(t), new(logtest.Log)
		out.FailPublishes("next", memory.PublishFault{
			Status: memory.PublishRefused, Fault: &core.Fault{Code: core.FaultExhausted, Transient: true, Message: "stream is full"},
			Only: func(m memory.Message) bool { return string(m.Payload) == "large" },
		})
		h := host.New(host.WithJournal(j), host.WithLogger(slog.New(slog.NewTextHandler(log, nil))))
		next := h.Endpoint("out", host.Plugin{InProcess: transport.New(transport.Dial(out.Dial))}, settings.Settings{Address: "in process"}).To("next")
		host.Handle(h.Endpoint("in", in.Plugin(hosttest.Kafka()), nil).Subscription(subscription), func(context.Context, *host.Message[[]byte]) error {
			if subscription == "old" {
				return host.RetryAfter(30*time.Minute, nil)
			}
			return nil
		}, host.Forward(next), host.LocalRetries(), host.MaxAttempts(2), host.ByKeyFunc(func(core.Message) string { return "k" }), host.KeepOrder())
		hosttest.Start(t, h)
		for _, payload := range payloads {
			in.Deliver(subscription, hosttest.Text(payload))
			time.Sleep(time.Second)
		}
		time.Sleep(5 * time.Minute)
		advice, sent = strings.Join(log.Lines(), "\n"), len(out.Published("next"))
		for _, p := range h.Health().Problems {
			advice += p.Advice
		}
	})
	return advice, sent
}

func TestAdvisedCommandFixesItsProblem(t *testing.T) {
	for command, r := range remedies {
		t.Run(command, func(t *testing.T) {
			t.Chdir(t.TempDir())
			r.stage(t)
			if advice, sent := forwardOrders(t, 1, "orders"); !strings.Contains(advice, "longshore "+command) || sent > 0 {
				t.Fatalf("got %d sent messages, want none and the command in:\n%s", sent, advice)
			}
			runSteps(t, step{command + " store " + r.args, ExitOK, " 1 "})
			if advice, sent := forwardOrders(t, 2, "orders"); strings.Contains(advice, "longshore "+command) || sent != r.sent {
				t.Errorf("afterwards: got %d sent messages, want %d and no command in:\n%s", sent, r.sent, advice)
			}
		})
	}
}

func TestEveryAdvisedCommandHasARemedy(t *testing.T) {
	var named []string
	text, command := regexp.MustCompile(`".*"`), regexp.MustCompile(`\blongshore ([a-z]+(?: [a-z-]+)?)`)
	err := filepath.WalkDir("../../../../host/internal", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		for _, match := range command.FindAllStringSubmatch(strings.Join(text.FindAllString(string(source), -1), "\n"), -1) {
			named = append(named, match[1])
			if _, ok := remedies[match[1]]; !ok && !slices.Contains(controls, match[1]) {
				t.Errorf("%s advises %q: add it to remedies", path, match[0])
			}
		}
		return err
	})
	if err != nil || !slices.Contains(named, "retries park") {
		t.Errorf("got the commands %q and the error %v", named, err)
	}
}

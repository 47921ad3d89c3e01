// SPDX-License-Identifier: Apache-2.0

package faulty

import (
	"fmt"
	"time"

	pb "github.com/longshore-go/longshore/internal/wire/transportpb"
)

func processDefects() []Defect {
	return []Defect{
		{Name: "wrong-cookie-serves", Description: "serves with a wrong cookie", Case: "process/cookie",
			apply: func(c *Behavior) { c.IgnoresCookie = true }},
		{Name: "any-version-serves", Description: "serves hosts that speak other versions only", Case: "process/protocol-older",
			apply: func(c *Behavior) { c.IgnoresVersion = true }},
		{Name: "announces-newest", Description: "announces the host's newest protocol version instead of its own", Case: "process/protocol-newer",
			apply: func(c *Behavior) { c.AnnouncesNewest = true }},
		{Name: "dies-on-term", Description: "does not ignore TERM", Case: "process/signals",
			apply: func(c *Behavior) { c.DiesOnSignal = true }},
		{Name: "ignores-leash", Description: "keeps running after the host is gone", Case: "process/leash",
			apply: func(c *Behavior) { c.OutlivesHost = true }},
		{Name: "leaves-process", Description: "leaves a child in a session of its own", Case: "kill/host",
			apply: func(c *Behavior) { c.LeavesChild = true }},
		{Name: "exits-on-close", Description: "exits after Close, before standard input closes", Case: "process/stays",
			apply: func(c *Behavior) { c.ExitsOnClose = true }},
		{Name: "keeps-run-dir", Description: "does not remove its run directory", Case: "process/leash",
			apply: func(c *Behavior) { c.KeepsRunDir = true }},
		{Name: "cuts-log", Description: "splits long log records over several lines", Case: "process/long-log-line",
			apply: func(c *Behavior) { c.SplitsLogLines = true }},
		{Name: "stdout-noise", Description: "prints to standard output after the handshake", Case: "process/stdout",
			apply: func(c *Behavior) { c.WritesStdout = true }},
		{Name: "secret-in-log", Description: "logs its settings with the secret in them", Case: "settings/secret-not-logged",
			apply: func(c *Behavior) { c.LogsSecrets = true }},
		{Name: "leaks", Description: "leaks a descriptor and 64 KiB per subscription", Case: "leak/subscribe-close",
			apply: func(c *Behavior) { c.Leaks = true }},
		{Name: "leaks-cancelled", Description: "leaks a descriptor per cancelled subscription", Case: "leak/subscribe-close",
			apply: func(c *Behavior) { c.LeaksOnCancel = true }},
		{Name: "no-beats", Description: "answers no heartbeat while a subscription waits for messages", Case: "process/beats",
			apply: func(c *Behavior) { c.MissesBeats = true }},
		{Name: "wrong-beats", Description: "answers heartbeats with numbers that were not sent", Case: "process/beats",
			apply: func(c *Behavior) { c.Beat = func(n uint64) uint64 { return n + 1000 } }},
		{Name: "no-link", Description: "declares link states but reports none", Case: "process/link",
			apply: func(c *Behavior) { c.NoLinkState = true }},
	}
}

func callDefects() []Defect {
	return []Defect{
		{Name: "slow-describe", Description: "takes two seconds to answer Describe", Case: "setup/no-io",
			apply: func(c *Behavior) { c.DescribeDelay = 2 * time.Second }},
		{Name: "describe-changes", Description: "answers each Describe differently", Case: "describe/stable",
			apply: func(c *Behavior) {
				c.Describe = func(r *pb.DescribeResponse, call int) { r.Version = fmt.Sprintf("%s.%d", r.GetVersion(), call) }
			}},
		{Name: "io-in-configure", Description: "opens a file and a socket in Configure", Case: "setup/no-io",
			apply: func(c *Behavior) { c.ConfigureIO = true }},
		{Name: "io-in-inspect", Description: "opens a file and a socket in Inspect", Case: "setup/no-io",
			apply: func(c *Behavior) { c.InspectIO = true }},
		{Name: "vague-settings", Description: "refuses settings without naming the fields", Case: "settings/wrong-type",
			apply: func(c *Behavior) { c.Diagnostics = func([]*pb.Diagnostic) []*pb.Diagnostic { return nil } }},
		{Name: "one-setting-at-a-time", Description: "reports only the first invalid field", Case: "settings/all-at-once",
			apply: func(c *Behavior) {
				c.Diagnostics = func(ds []*pb.Diagnostic) []*pb.Diagnostic { return ds[:min(len(ds), 1)] }
			}},
		{Name: "takes-unknown-settings", Description: "accepts unknown settings", Case: "settings/unknown-field",
			apply: func(c *Behavior) { c.AcceptsUnknownFields = true }},
		{Name: "wrong-index", Description: "omits the last of several reports in Inspect", Case: "inspect/index",
			apply: func(c *Behavior) {
				c.Inspect = func(r *pb.InspectResponse) {
					if n := len(r.GetRegistrations()); n > 1 {
						r.Registrations = r.GetRegistrations()[:n-1]
					}
					if n := len(r.GetDestinations()); n > 1 {
						r.Destinations = r.GetDestinations()[:n-1]
					}
				}
			}},
		{Name: "wrong-address", Description: "declares an address that does not lead back to the subscription", Case: "copy/address",
			apply: func(c *Behavior) {
				c.Inspect = func(r *pb.InspectResponse) {
					for _, g := range r.GetRegistrations() {
						for _, p := range g.GetProfiles() {
							p.Address += "-elsewhere"
						}
					}
				}
				c.Started = func(s *pb.Started) {
					for _, p := range s.GetProfiles() {
						p.Address += "-elsewhere"
					}
				}
			}},
		{Name: "wider-started", Description: "promises more in Started than in Inspect", Case: "inspect/started-narrows",
			apply: func(c *Behavior) {
				c.Started = func(s *pb.Started) {
					for _, p := range s.GetProfiles() {
						p.MaxDelay *= 2
					}
				}
			}},
		{Name: "no-conflict", Description: "accepts a second Configure, Connect or stream", Case: "setup/order",
			apply: func(c *Behavior) { c.AllowsRepeatedCalls = true }},
		{Name: "answers-all", Description: "answers requests and seeks without declaring them", Case: "honesty/request",
			apply: func(c *Behavior) { c.AnswersUnsupported = true }},
	}
}

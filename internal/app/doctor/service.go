// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/app/storage"
	"github.com/longshore-go/longshore/internal/base/osfile"
	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// The help texts and defaults of the command's flags.
const (
	StrictHelp     = "also fail if a topic or queue is missing, or the configuration can lose messages or multiply retries"
	AcceptRiskHelp = "let --strict pass despite the risk with this `name`, which is still printed; repeat for more risks"
	OfflineHelp    = "check only the configuration, and skip the journal and all connections"
	TimeoutHelp    = "timeout for each connection"
	DefaultTimeout = 10 * time.Second
)

// Service is a service to check, from a service file or a Go program.
type Service struct {
	// NewHost builds the service's host with additional options. It also returns the errors
	// that the host cannot detect.
	NewHost func(...host.Option) (*host.Host, []host.Finding)
	Journal storage.Config
	Format  func(host.Finding) string // formats a finding for the user
	Log     *slog.Logger              // receives the logs of the connection checks
	Offline bool
	Timeout time.Duration
}

// CheckService checks a service's plugins, policies, journal, endpoints and destinations.
func (r *Report) CheckService(ctx context.Context, s Service) {
	var endpoints []endpoint
	h, problems := s.NewHost(s.Journal.Unopened(), host.WithPlugins(func(name string, p host.Plugin, settings any) (host.Plugin, any) {
		endpoints = append(endpoints, endpoint{name: name, plugin: p, settings: settings})
		return p, settings
	}))
	broken := r.checkConfiguration(ctx, h, problems, s.Format)
	checked := hostlink.Of(h).Checked()
	tables := sync.OnceValue(func() []core.Table {
		all, _ := h.Explain(ctx) // ignore the error, which the configuration check has already reported
		return all
	})
	r.noteReplies(checked)
	if s.Offline {
		r.Skip("connections", "--offline skips the journal, endpoints and HTTP handlers")
		return
	}
	names := configuredNames{endpoints, tables, checked.Brokers}
	if s.Journal.Postgres != "" {
		r.checkPostgres(ctx, s.Journal, s.Timeout, names, checked.View)
	} else if s.Journal.Path != "" {
		r.checkJournal(ctx, s.Journal.Path, names)
		if risk := storage.FileSystemRisk(s.Journal.Path); risk != "" {
			r.addRisk("risk", riskName("journal", "", "file_system"), risk)
		}
	}
	for _, e := range endpoints {
		e.service = hostlink.Of(h)
		e.description = checked.View[e.name].Description
		if broken[e.name] || e.description == nil {
			r.Skip("endpoint "+e.name, "fix its configuration first")
			continue
		}
		e.destinations = &destinations{fixed: checked.View[e.name].Fixed}
		detail, err := s.checkEndpoint(ctx, e, func() bool {
			return slices.ContainsFunc(tables(), func(t core.Table) bool { return t.Endpoint == e.name })
		})
		r.Add("endpoint "+e.name, detail, err)
		r.addDestinations(e.destinations.results, s.Format)
		if unread := e.destinations.unread; len(unread) > 0 {
			r.Warn("endpoint "+e.name, fmt.Sprintf("messages pile up in topics without readers: %q; "+
				`start their consumers, or correct the publisher and run "longshore queue purge"`, unread))
		}
	}
}

// checkConfiguration reports the problems, and the host's own errors, warnings and risks. It
// returns the endpoints whose plugin or settings are unusable.
func (r *Report) checkConfiguration(ctx context.Context, h *host.Host, problems []host.Finding, format func(host.Finding) string) map[string]bool {
	const name = "configuration"
	warnings, err := h.Check(ctx)
	if refused, ok := errors.AsType[*host.StartError](err); ok {
		problems = append(problems, refused.Findings...)
	}
	if len(problems) == 0 {
		r.Add(name, "plugins start; settings, handlers and retry policies are valid", err)
	}
	broken := map[string]bool{}
	for _, f := range problems {
		r.Add(name, "", errors.New(format(f)))
		broken[f.Endpoint] = broken[f.Endpoint] || f.Subscription == ""
	}
	for _, f := range warnings {
		if !f.Risk {
			r.Warn(name, format(f))
			continue
		}
		r.addRisk("risk", findingRiskName(f), format(f))
	}
	if err == nil && r.Risks == 0 {
		r.Add("risk", "found no setting that loses messages or multiplies retries", nil)
	}
	return broken
}

// noteReplies notes the subscriptions that reply on a transport without native requests. The broker's own way to
// address a reply may not reach them. For example, JetStream does not store a request's reply subject.
func (r *Report) noteReplies(checked hostlink.Checked) {
	for _, s := range checked.Replying {
		if !checked.View[s.Endpoint].Description.GetRequests() {
			r.Add("replies", fmt.Sprintf("subscription %s of endpoint %s: only a reply-to header is answered, unless ReplyTo is set; "+
				"the transport's page says how a requester sets that header", s.Name, s.Endpoint), nil)
		}
	}
}

// checkJournal checks that a SQLite journal can be opened or created. It neither
// creates nor migrates the file, and does not take its lock.
func (r *Report) checkJournal(ctx context.Context, path string, names configuredNames) {
	admin, err := journal.OpenAdmin(path)
	if errors.Is(err, fs.ErrNotExist) {
		r.Add("journal", path+" will be created", checkDirectory(filepath.Dir(path)))
		return
	}
	if errors.Is(err, journal.ErrNeedsMigration) {
		r.Add("journal", stored.PrintablePath(path)+" has an older format, and will be migrated at startup", nil)
		return
	}
	if err == nil {
		r.checkSources(ctx, admin.Sources(), names.brokers)
		err = errors.Join(r.checkOrphans(ctx, admin, names), admin.Close())
	}
	r.Add("journal", stored.PrintablePath(path), err)
	if stored.IsAddress(path) {
		r.Warn("journal", stored.AddressWarning+"; "+stored.AddressFix)
	}
}

// checkDirectory checks that this user can create files in dir.
func checkDirectory(dir string) error {
	switch err := osfile.WritableDir(dir); {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("the directory %s does not exist; create it", dir)
	case err != nil:
		return fmt.Errorf("cannot write to %s: %w; use a directory that this user can write to", dir, err)
	}
	return nil
}

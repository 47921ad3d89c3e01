// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/cmd/longshore/internal/service"
	"github.com/longshore-go/longshore/cmd/longshore/internal/shell"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
)

// CheckService checks a service's plugins, policies, journal and endpoints.
func (r *Report) CheckService(ctx context.Context, f *config.File, o service.Options, timeout time.Duration) {
	for _, text := range f.Warnings() {
		r.Add("service file", "", warning{errors.New(text)})
	}
	broken := r.checkConfiguration(ctx, f, o)
	if f.Journal != nil && f.Journal.Postgres != "" {
		r.checkPostgres(ctx, f.Journal, timeout)
	} else if f.Journal != nil {
		detail, err := checkJournal(f.Journal.Path)
		r.Add("journal", detail, err)
	}
	for _, name := range slices.Sorted(maps.Keys(f.Endpoints)) {
		if broken[name] {
			r.Skip("endpoint "+name, "fix its configuration first")
			continue
		}
		detail, err := checkEndpoint(ctx, shell.Target{File: f, Endpoint: name, Timeout: timeout}, o.Logger)
		r.Add("endpoint "+name, detail, err)
	}
}

// checkConfiguration runs the host's startup checks. It returns the endpoints whose plugin
// or settings are unusable.
func (r *Report) checkConfiguration(ctx context.Context, f *config.File, o service.Options) map[string]bool {
	const name = "configuration"
	h, found := service.Build(f, o)
	tables, err := h.Explain(ctx)
	if refused, ok := errors.AsType[*host.StartError](err); ok {
		found = append(found, refused.Findings...)
	}
	if len(found) == 0 {
		r.Add(name, "plugins start; settings, handlers and retry policies are valid", err)
	}
	broken := map[string]bool{}
	for _, fd := range found {
		r.Add(name, "", errors.New(service.FormatFinding(f, fd)))
		broken[fd.Endpoint] = broken[fd.Endpoint] || fd.Subscription == ""
	}
	for _, t := range tables {
		for _, w := range t.Findings {
			fd := host.Finding{Endpoint: t.Endpoint, Subscription: t.Subscription, Option: w.Option, Message: w.Message, Fix: w.Fix}
			r.Add(name, "", warning{errors.New(service.FormatFinding(f, fd))})
		}
		if len(t.Profiles) > 0 && t.Profiles[0].Overview.Copies != "" {
			// Other readers of the topic would also receive the copies. This is only a
			// note, because the service may be the only reader.
			r.Add("retries", fmt.Sprintf("%s on %s republishes copies. %s", t.Subscription, t.Endpoint, t.Profiles[0].Overview.Copies), nil)
		}
	}
	return broken
}

// checkJournal checks that a SQLite journal can be opened or created. It neither
// creates the file nor takes its lock.
func checkJournal(path string) (string, error) {
	admin, err := journal.OpenAdmin(path)
	if errors.Is(err, fs.ErrNotExist) {
		return path + " will be created", checkDirectory(filepath.Dir(path))
	}
	if err != nil {
		return "", err
	}
	return path, admin.Close()
}

// checkDirectory checks that this user can create files in dir.
func checkDirectory(dir string) error {
	switch err := unix.Access(dir+"/.", unix.W_OK); {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("the directory %s does not exist; create it", dir)
	case err != nil:
		return fmt.Errorf("cannot write to %s: %w; use a directory that this user can write to", dir, err)
	}
	return nil
}

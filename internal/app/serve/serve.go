// SPDX-License-Identifier: Apache-2.0

// Package serve runs a host as a process: with its journal, telemetry, admin server and
// signals. longshore run and package service both use it.
package serve

import (
	"context"
	"errors"
	"log/slog"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/telemetry"
	"github.com/longshore-go/longshore/internal/app/otlp"
	"github.com/longshore-go/longshore/internal/app/postgres"
	"github.com/longshore-go/longshore/internal/app/storage"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Config holds the settings of [Run].
type Config struct {
	Journal storage.Config
	Admin   Admin
	OTLP    otlp.Options
	Log     *slog.Logger
	// DelayExport leaves it to the caller to start the OTLP export, with Parts.StartExport.
	DelayExport bool
	// Embedded leaves signals and systemd to the program.
	Embedded bool
}

// Parts are the components that [Run] has prepared for the host. An unused part is the zero value.
type Parts struct {
	Journal, Meter host.Option
	Tracer         host.PropagatingTracer
	Postgres       *postgres.Journal
	StartExport    func()
}

// Run runs the host that build returns, until its input ends, it fails, or ctx stops it.
// Unless c.Embedded is set, a signal stops it too.
func Run(ctx context.Context, c Config, build func(Parts) (*host.Host, error)) (err error) {
	var parts Parts
	if c.Journal != (storage.Config{}) {
		closeJournal, openErr := c.openJournal(ctx, &parts)
		if openErr != nil {
			return &JournalError{openErr}
		}
		defer func() { err = errors.Join(err, closeJournal()) }()
	}
	export := otlp.New(c.Log, c.OTLP)
	if c.DelayExport {
		parts.StartExport = func() { export.Start(ctx) }
	} else {
		export.Start(ctx)
	}
	defer func() {
		if _, aborted := errors.AsType[*host.SignalError](err); !aborted {
			export.Close(ctx)
		}
	}()
	parts.Tracer = export.Tracer
	// Metrics have a cost for each message, so they are recorded only if something reads them.
	c.Admin.Metrics = export.Metrics
	if export.Metrics == nil && c.Admin.isServed() {
		c.Admin.Metrics = telemetry.NewMetrics()
	}
	if c.Admin.Metrics != nil {
		parts.Meter = host.WithMeter(c.Admin.Metrics)
	}
	h, err := build(parts)
	if err != nil {
		return err
	}
	return c.Admin.Run(h, c.Log, func() error { return c.runHost(ctx, h) })
}

func (c *Config) runHost(ctx context.Context, h *host.Host) error {
	if c.Embedded {
		return hostlink.Of(h).RunWithApp(ctx)
	}
	hostlink.Of(h).OnStarted(func() { notifySystemd(c.Log) })
	return host.RunUntilSignal(ctx, h)
}

// openJournal opens the journal, adds it to parts, and gives the admin server access to it.
func (c *Config) openJournal(ctx context.Context, parts *Parts) (closeJournal func() error, _ error) {
	if c.Journal.Postgres == "" {
		if stored.IsAddress(c.Journal.Path) {
			c.Log.Warn(stored.AddressWarning, "code", fate.LogCheck.String(), "fix", stored.AddressFix)
		}
		if risk := storage.FileSystemRisk(c.Journal.Path); risk != "" {
			c.Log.Warn(risk, "code", fate.LogCheck.String())
		}
		j, err := journal.Open(c.Journal.Path)
		c.Admin.JournalPath = c.Journal.Path
		parts.Journal = host.WithJournal(j)
		return j.Close, err
	}
	j, err := postgres.Open(ctx, c.Journal)
	if err != nil {
		return nil, err
	}
	c.Admin.Inspector = j.Admin()
	parts.Journal, parts.Postgres = host.WithJournal(j.Journal), j
	return func() error {
		// A failed Close loses no messages, so it does not fail the shutdown.
		if err := j.Close(); err != nil {
			c.Log.Warn("cannot release this replica's claims; another replica will take them over", "code", fate.LogJournal.String(), "error", err)
		}
		return nil
	}, nil
}

// SPDX-License-Identifier: Apache-2.0

package shell

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/plugins/postgres"
)

// brokerTimeout is short, because an unreachable broker delays commands such as retries list by this long.
const brokerTimeout = 5 * time.Second

var (
	errNeedsFile = errors.New("give a service file that has this endpoint, or use the admin API; " +
		`if the service no longer has it, run "longshore queue forget"`)
	errOtherDatabase = fmt.Errorf("its queues are not known to be in this database: %w", errNeedsFile)
	errOtherBroker   = errors.New("the service has used another broker than its service file names: check the file's variables; " +
		`if nothing is left there, restart the service and run "longshore queue forget"`)
)

// Brokers connects the journal's commands to a service's queues. It starts only plugins that the
// service file names, and uses only addresses that the user has given.
type Brokers struct {
	File     *config.File // the service file, or nil if there is none
	Database string       // the URL of a PostgreSQL journal, if there is one
	Lookup   func(name string) (string, bool)

	once  sync.Once
	all   []queue.Broker
	stops []func()
}

// Connect is an operator.Connector. It connects at the first call.
func (b *Brokers) Connect(ctx context.Context, recorded []queue.Broker) []queue.Broker {
	b.once.Do(func() {
		b.all = queue.Merge(b.openFile(ctx, recorded), recorded)
		for i := range b.all {
			if broker := &b.all[i]; errors.Is(broker.Err, queue.ErrNoConnection) {
				b.openRecorded(ctx, broker)
			}
		}
		if len(b.all) == 0 && b.Database != "" {
			b.openUnrecorded(ctx)
		}
	})
	return b.all
}

// Close disconnects.
func (b *Brokers) Close() {
	for _, stop := range b.stops {
		stop()
	}
}

// openFile returns a broker for each endpoint in the service file, and connects to those that may have queues.
func (b *Brokers) openFile(ctx context.Context, recorded []queue.Broker) (all []queue.Broker) {
	if b.File == nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(b.File.Endpoints)) {
		e := b.File.Endpoints[name]
		source := stored.Source{Endpoint: name, Transport: e.Transport}
		i := slices.IndexFunc(recorded, func(r queue.Broker) bool { return r.Endpoint == name && mayUse(e, r.Transport) })
		if i >= 0 {
			source = recorded[i].Source
		}
		source.Searchable = source.Searchable || e.Transport == postgres.Name
		if e.Stdio || i >= 0 && !source.Searchable { // no queues to search, so do not start the plugin
			all = append(all, queue.Broker{Source: source})
			continue
		}
		broker, err := b.openEndpoint(ctx, &source)
		if err != nil {
			broker = queue.Broker{Source: source, Unknown: !source.Searchable, Err: err}
		}
		all = append(all, broker)
	}
	return all
}

// mayUse reports whether endpoint e may be configured with the given transport. e may be nil. A transport
// name with an unexpanded variable matches any transport.
func mayUse(e *config.Endpoint, transport string) bool {
	return e != nil && (e.Transport == transport || e.Transport == "" || strings.Contains(e.Transport, "$"))
}

// openEndpoint connects to an endpoint of the service file, and updates source from the plugin's description.
func (b *Brokers) openEndpoint(ctx context.Context, source *stored.Source) (queue.Broker, error) {
	if info, err := os.Stat(b.File.Name()); err != nil || !info.Mode().IsRegular() {
		return queue.Broker{}, errors.New("the service file cannot be read again for its settings: give a regular file")
	}
	f, err := config.LoadForEndpoint(b.File.Name(), source.Endpoint, b.Lookup)
	if err != nil {
		return queue.Broker{}, err
	}
	if e := f.Endpoints[source.Endpoint]; e != nil && e.Transport == postgres.Name {
		return b.openPostgres(ctx, source.Endpoint, e.Settings)
	}
	c, err := New(ctx, Target{File: f, Endpoint: source.Endpoint, Timeout: brokerTimeout}, slog.New(slog.DiscardHandler))
	switch {
	case err != nil:
		return queue.Broker{}, err
	case c.startErr != nil:
		return queue.Broker{}, c.Explain(c.startErr)
	case !c.listsQueues && source.Searchable:
		return queue.Broker{}, errors.New("the installed plugin cannot list queues: install the one that the service uses")
	case !c.listsQueues:
		return queue.Broker{Source: *source}, nil
	}
	source.Searchable = true
	return b.open(ctx, c)
}

// openRecorded connects to a broker that the journal records but the service file lacks. That is possible only
// if the broker's queues are in the journal's own database.
func (b *Brokers) openRecorded(ctx context.Context, recorded *queue.Broker) {
	isPostgres := recorded.Transport == postgres.Name
	recorded.Searchable = recorded.Searchable || isPostgres // a stored record may lack Searchable
	schema, _, hasIdentity := strings.Cut(recorded.Store, "@")
	switch {
	case b.File != nil && mayUse(b.File.Endpoints[recorded.Endpoint], recorded.Transport):
		recorded.Err = errOtherBroker
		return
	case !isPostgres || !hasIdentity || b.Database == "":
		recorded.Err = errNeedsFile
		return
	}
	// schema comes from the journal, but is safe to pass, because the transport accepts only a plain name.
	switch live, err := b.openPostgres(ctx, recorded.Endpoint, map[string]any{"url": b.Database, "schema": schema}); {
	case err != nil:
		recorded.Err = fmt.Errorf("%w (%w)", errOtherDatabase, err)
	case live.Store != recorded.Store:
		recorded.Err = errOtherDatabase
	default:
		recorded.Link, recorded.Changeable, recorded.Err = live.Link, live.Changeable, nil
	}
}

// openUnrecorded handles a journal that records no brokers. It adds the PostgreSQL queue
// in the journal's database, if there is one. None of its groups is treated as the service's own.
func (b *Brokers) openUnrecorded(ctx context.Context) {
	live, err := b.openPostgres(ctx, postgres.Name, map[string]any{"url": b.Database, "skip_migration": true})
	if fault, ok := errors.AsType[*core.Fault](err); ok && fault.Code == core.FaultNotFound {
		return
	}
	live.Endpoint, live.Transport, live.Searchable, live.Err = postgres.Name, postgres.Name, true, err
	b.all = []queue.Broker{live, {}}
}

// openPostgres runs the bundled transport in this process, so it need not be installed.
func (b *Brokers) openPostgres(ctx context.Context, endpoint string, settings map[string]any) (queue.Broker, error) {
	return b.open(ctx, &Client{
		target: Target{Endpoint: endpoint, Timeout: brokerTimeout}, endpoint: config.Endpoint{Settings: settings},
		inProcess: postgres.New(), log: slog.New(slog.DiscardHandler),
	})
}

// open starts a client's host, and leaves it running until Close.
func (b *Brokers) open(ctx context.Context, c *Client) (queue.Broker, error) {
	h, _ := c.newHost(c.log)
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, stop)()
	ready, ended := make(chan struct{}), make(chan struct{})
	var err error
	go func() {
		defer close(ended)
		err = c.whileRunning(running, h, func(ctx context.Context) error {
			close(ready)
			<-ctx.Done()
			return nil
		})
	}()
	b.stops = append(b.stops, stop, func() { <-ended })
	select {
	case <-ready:
		return hostlink.Of(h).Brokers()[0], nil
	case <-ended:
		if errors.Is(err, context.DeadlineExceeded) { // Explain would suggest --timeout, which these commands lack
			return queue.Broker{}, fmt.Errorf("not connected after %v: check the broker and its address", brokerTimeout)
		}
		return queue.Broker{}, c.Explain(cmp.Or(err, context.Canceled))
	}
}

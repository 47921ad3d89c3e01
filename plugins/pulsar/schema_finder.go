// SPDX-License-Identifier: Apache-2.0

package pulsar

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/message"
)

const (
	// schemaTimeout limits a schema request. It is short because a worker waits for the result.
	schemaTimeout = 5 * time.Second
	// schemaPause is how long requests are suspended after a slow failure, so that other messages can proceed.
	schemaPause = 10 * time.Second
	slowFailure = time.Second
	// maxKnownBytes limits the total size of the definitions that a schemaFinder caches.
	maxKnownBytes = 32 << 20
)

// storedSchema is the admin API's description of a schema.
type storedSchema struct {
	Type       string `json:"type"`
	Data       string `json:"data"`
	Registered int64  `json:"timestamp"` // Unix milliseconds

	asked time.Time
}

// schemaFinder caches schemas by version, because many references share the same version.
// The zero value is ready to use.
type schemaFinder struct {
	mu          sync.Mutex
	known       map[message.SchemaVersion]*storedSchema
	size        int
	pausedUntil time.Time
	pausedBy    error
}

// adminGet is the Get method of client.Admin.
type adminGet func(ctx context.Context, path string, into any) error

// FindSchema implements [pluginapi.SchemaFinder].
func (c *conn) FindSchema(ctx context.Context, reference string) (format, definition string, err error) {
	r, err := message.ParseReference(reference)
	if err != nil {
		return "", "", err
	}
	s, err := c.finder.find(ctx, c.getFromOwnCluster, r)
	if s == nil {
		return "", "", err
	}
	if err := c.checkNotReused(ctx, s, r); err != nil {
		return "", "", err
	}
	if err != nil {
		c.endpoint.log.Warn("Pulsar schema cannot be checked, so the cached one is used", "schema", r.String(), "error", err)
	}
	return strings.ToLower(s.Type), s.Data, nil
}

// checkNotReused returns an error if r's version number may have been reused for a different schema, s.
func (c *conn) checkNotReused(ctx context.Context, s *storedSchema, r message.Reference) error {
	if r.InUse.IsZero() || !time.UnixMilli(s.Registered).After(r.InUse.Add(message.ClockSkew)) {
		return nil
	}
	if r.Number > 0 {
		// If version 0 is older than the message, the version numbers have not restarted since it was published.
		first, err := c.finder.find(ctx, c.getFromOwnCluster, message.Reference{SchemaVersion: message.SchemaVersion{Path: r.Path}})
		if err != nil || time.UnixMilli(first.Registered).Before(r.InUse.Add(-message.ClockSkew)) {
			return err
		}
	}
	return fault.Permanent(core.FaultNotFound, "the version was registered at %s, after the message was published, so its own schema was deleted; "+
		"if the producer's clock is wrong instead, remove the time from the header %s", time.UnixMilli(s.Registered).UTC().Format(time.RFC3339), core.SchemaHeader)
}

// getFromOwnCluster is an adminGet that fails if admin_url belongs to another cluster, where a version
// would be missing or mean a different schema. If an outage prevents that check, a schema that is found
// is still used, but a missing one is not reported as deleted.
func (c *conn) getFromOwnCluster(ctx context.Context, path string, into any) error {
	doubt := c.checkCluster(ctx)
	if doubt != nil && doubt.Code == core.FaultConflict {
		return doubt
	}
	err := c.client.Admin.Get(ctx, path, into)
	if why, ok := errors.AsType[*core.Fault](err); ok && why.Code == core.FaultNotFound && doubt != nil {
		return doubt
	}
	return err
}

// checkCluster returns nil if a subscription confirms that admin_url belongs to the connected cluster, or if no
// subscription is able to check that.
func (c *conn) checkCluster(ctx context.Context) (doubt *core.Fault) {
	if c.clusterConfirmed.Load() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, schemaTimeout/2) // leave half of the timeout for the schema request
	defer cancel()
	c.mu.Lock()
	open := slices.Collect(maps.Keys(c.open))
	c.mu.Unlock()
	for _, s := range open {
		switch why := s.CheckCluster(ctx); {
		case why == nil:
			c.clusterConfirmed.Store(true)
			return nil
		case why.Code == core.FaultConflict, why.Transient && doubt == nil:
			doubt = why
		}
	}
	return doubt
}

// find returns the schema that has r's version. During an outage, it returns the error together
// with the last known schema, if there is one.
func (f *schemaFinder) find(ctx context.Context, get adminGet, r message.Reference) (*storedSchema, error) {
	f.mu.Lock()
	known, pausedUntil, pausedBy := f.known[r.SchemaVersion], f.pausedUntil, f.pausedBy
	f.mu.Unlock()
	switch {
	case known != nil && !r.InUse.IsZero() && known.asked.After(r.InUse.Add(message.ClockSkew)):
		return known, nil
	case time.Now().Before(pausedUntil):
		return known, pausedBy
	}
	s, err := f.fetch(ctx, get, r.SchemaVersion)
	if why, ok := errors.AsType[*core.Fault](err); ok && why.Code == core.FaultNotFound {
		f.remember(r.SchemaVersion, nil)
		return nil, fault.Permanent(core.FaultNotFound, "the schema was deleted (%s); read the message with a []byte handler", why.Message)
	}
	if err != nil {
		return known, err
	}
	f.remember(r.SchemaVersion, s)
	return s, nil
}

func (f *schemaFinder) fetch(ctx context.Context, get adminGet, v message.SchemaVersion) (*storedSchema, error) {
	ctx, cancel := context.WithTimeout(ctx, schemaTimeout)
	defer cancel()
	s := &storedSchema{asked: time.Now()}
	err := get(ctx, fmt.Sprintf("schemas/%s/schema/%d", v.Path, v.Number), s)
	if err == nil && s.Type == "" {
		err = fault.Transient(core.FaultUnavailable, "check that admin_url is the broker's HTTP address", "the admin API's answer has no schema")
	}
	if why, ok := errors.AsType[*core.Fault](err); ok && why.Transient && time.Since(s.asked) >= slowFailure {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.pausedUntil, f.pausedBy = time.Now().Add(schemaPause), err
	}
	return s, err
}

// remember replaces the cached schema of a version. s is nil if the version no longer exists.
func (f *schemaFinder) remember(v message.SchemaVersion, s *storedSchema) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if old := f.known[v]; old != nil {
		f.size -= len(old.Data)
		delete(f.known, v)
	}
	if s == nil {
		return
	}
	if f.known == nil || len(f.known) >= maxCached || f.size+len(s.Data) > maxKnownBytes {
		f.known, f.size = map[message.SchemaVersion]*storedSchema{}, 0
	}
	f.known[v] = s
	f.size += len(s.Data)
}

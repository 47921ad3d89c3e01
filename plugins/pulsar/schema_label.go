// SPDX-License-Identifier: Apache-2.0

package pulsar

import (
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"sync"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"
	"github.com/twmb/avro"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/internal/fault"
)

// labelChecker refuses Avro that the publish option "schema" would make other clients
// misread, because that option labels a payload without converting it.
type labelChecker struct {
	find func(ctx context.Context, reference string) (format, definition string, err error)
	log  *slog.Logger

	mu      sync.Mutex
	parsed  map[string]*avro.Schema // by definition; nil if it does not parse
	writers map[string]writerSchema // by reference
	warned  time.Time
}

// writerSchema is the result of looking up a reference.
type writerSchema struct {
	schema  *avro.Schema // nil if it is unknown or not Avro
	retryAt time.Time    // set if the lookup failed
}

// checkFor returns the check for a message that is published under label, or nil if it needs none.
func (c *labelChecker) checkFor(m *lib.ProducerMessage, label lib.Schema) func(context.Context) *core.Fault {
	reference, payload := m.Properties[core.SchemaHeader], m.Payload
	if label == nil || label.GetSchemaInfo().Type != lib.AVRO || len(payload) == 0 {
		return nil
	}
	return func(ctx context.Context) *core.Fault {
		declared := c.parse(label.GetSchemaInfo().Schema)
		if declared == nil || readsAlike(payload, declared, c.writer(ctx, reference)) {
			return nil
		}
		return fault.Permanent(core.FaultInvalid, "the payload was not written with the publish option's schema, so consumers would misread it; "+
			"decode it and encode it with that schema, or remove the option")
	}
}

// readsAlike reports whether payload is exactly one value of the declared schema, and the one that
// its writer meant. writer is nil if it is unknown.
func readsAlike(payload []byte, declared, writer *avro.Schema) bool {
	if declared == writer {
		return true
	}
	var read, meant any
	if rest, err := declared.Decode(payload, &read); err != nil || len(rest) > 0 {
		return false
	}
	if writer == nil {
		return true
	}
	_, err := writer.Decode(payload, &meant)
	return err == nil && (reflect.DeepEqual(read, meant) || fmt.Sprint(read) == fmt.Sprint(meant)) // NaN equals only as text
}

func (c *labelChecker) parse(definition string) *avro.Schema {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, ok := c.parsed[definition]; !ok {
		if c.parsed == nil || len(c.parsed) >= maxCached {
			c.parsed = map[string]*avro.Schema{}
		}
		schema, err := avro.Parse(definition)
		if err != nil {
			c.log.Warn("Avro is not checked against a schema that does not parse", "error", err)
		}
		c.parsed[definition] = schema
	}
	return c.parsed[definition]
}

// writer returns nil if the lookup fails, because forwards must also work without the admin API.
func (c *labelChecker) writer(ctx context.Context, reference string) *avro.Schema {
	c.mu.Lock()
	w, ok := c.writers[reference]
	c.mu.Unlock()
	if reference == "" || ok && (w.retryAt.IsZero() || time.Now().Before(w.retryAt)) {
		return w.schema
	}
	w = writerSchema{}
	format, definition, err := c.find(ctx, reference)
	if err != nil {
		w.retryAt = time.Now().Add(schemaPause)
	} else if format == "avro" {
		w.schema = c.parse(definition)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil && time.Since(c.warned) >= time.Hour {
		c.warned = time.Now()
		c.log.Warn("the schema of forwarded Avro is unknown, so reordered fields would go unnoticed", "error", err)
	}
	if c.writers == nil || len(c.writers) >= maxCached {
		c.writers = map[string]writerSchema{}
	}
	c.writers[reference] = w
	return w.schema
}

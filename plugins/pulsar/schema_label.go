// SPDX-License-Identifier: Apache-2.0

package pulsar

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"
	"github.com/twmb/avro"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/internal/fault"
)

// maxDefinitionBytes limits the schemas that are parsed, because they may come from any producer.
const maxDefinitionBytes = 1 << 20

// labelChecker refuses an Avro payload that does not match its label, which is the schema given in the publish
// option "schema". That option does not convert the payload, so other clients would misread it.
type labelChecker struct {
	find func(ctx context.Context, reference string) (format, definition string, err error)
	log  *slog.Logger

	labels map[lib.Schema]*avro.Schema // parsed labels, or nil for one that does not parse; used only by checkFor

	mu       sync.Mutex
	compared map[relabeling]comparison
	warnedAt time.Time
}

// relabeling pairs the schema that a payload was written with and the schema that it is forwarded under.
type relabeling struct {
	reference string
	label     *avro.Schema
}

type comparison struct {
	differs bool
	retryAt time.Time // when to look up the writer's schema again; zero if it was found
}

// checkFor returns the check for a message that is published under schema, or nil if it needs none.
// It is not safe for concurrent use, but the returned functions are.
func (c *labelChecker) checkFor(m *lib.ProducerMessage, schema lib.Schema) func(context.Context) *core.Fault {
	if schema == nil || schema.GetSchemaInfo().Type != lib.AVRO || len(m.Payload) == 0 {
		return nil
	}
	r, payload := relabeling{m.Properties[core.SchemaHeader], c.label(schema)}, m.Payload
	if r.label == nil {
		return nil
	}
	return func(ctx context.Context) *core.Fault {
		if fits(payload, r.label) && !c.writerDiffers(ctx, r) {
			return nil
		}
		return fault.Permanent(core.FaultInvalid, "the payload was not written with the publish option's schema, so consumers would misread it; "+
			"decode it and encode it with that schema, or remove the option")
	}
}

func (c *labelChecker) label(schema lib.Schema) *avro.Schema {
	if label, ok := c.labels[schema]; ok {
		return label
	}
	label, err := parseAsField(schema.GetSchemaInfo().Schema)
	if err != nil {
		c.log.Warn("payloads cannot be checked against the publish option's schema", "error", err)
	}
	if c.labels == nil || len(c.labels) >= maxCached {
		c.labels = map[lib.Schema]*avro.Schema{}
	}
	c.labels[schema] = label
	return label
}

// writerDiffers reports whether the two schemas in r conflict. It returns false if the writer's schema cannot
// be looked up, because forwards must work without the admin API.
func (c *labelChecker) writerDiffers(ctx context.Context, r relabeling) bool {
	c.mu.Lock()
	known, ok := c.compared[r]
	c.mu.Unlock()
	if r.reference == "" || ok && (known.retryAt.IsZero() || time.Now().Before(known.retryAt)) {
		return known.differs
	}
	var writer *avro.Schema
	format, definition, err := c.find(ctx, r.reference)
	if err == nil && format == "avro" {
		writer, err = parseAsField(definition)
	}
	result := comparison{differs: writer != nil && !sameLayout(writer.Root(), r.label.Root())}

	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		result.retryAt = time.Now().Add(schemaPause)
		if time.Since(c.warnedAt) >= time.Hour {
			c.warnedAt = time.Now()
			c.log.Warn("the schema of forwarded Avro is unknown, so reordered fields would go unnoticed", "error", err)
		}
	}
	if c.compared == nil || len(c.compared) >= maxCached {
		c.compared = map[relabeling]comparison{}
	}
	c.compared[r] = result
	return result.differs
}

// parseAsField wraps a schema in a one-field record, which has the same encoding. The Avro library can
// skip a field without building its value, which could be thousands of times larger than the payload.
func parseAsField(definition string) (*avro.Schema, error) {
	if len(definition) > maxDefinitionBytes {
		return nil, fmt.Errorf("the schema has more than %d bytes", maxDefinitionBytes)
	}
	anyName := avro.WithLaxNames(func(string) error { return nil }) // Java puts "$" in namespaces
	return avro.Parse(`{"type": "record", "name": "longshore_payload", "fields": [{"name": "value", "type": `+definition+`}]}`, anyName)
}

// fits reports whether payload is exactly one value of a schema from parseAsField.
func fits(payload []byte, schema *avro.Schema) bool {
	rest, err := schema.Decode(payload, new(struct{}), avro.SkipUnknown())
	return err == nil && len(rest) == 0
}

// sameLayout reports whether data written with the first schema means the same when read with the second.
// The second may have other type names, wider integers, and further enum symbols or union branches.
func sameLayout(writer, label *avro.SchemaNode) bool {
	if writer == nil || label == nil {
		return writer == label
	}
	sameField := func(w, l avro.SchemaField) bool {
		return (w.Name == l.Name || slices.Contains(l.Aliases, w.Name)) && sameLayout(&w.Type, &l.Type)
	}
	sameBranch := func(w, l avro.SchemaNode) bool { return sameLayout(&w, &l) }
	sameType := withoutNamespace(writer.Type) == withoutNamespace(label.Type) || writer.Type == "int" && label.Type == "long"
	sameUnit := writer.LogicalType == "" || label.LogicalType == "" || writer.LogicalType == label.LogicalType && writer.Scale == label.Scale
	return sameType && sameUnit && writer.Size == label.Size &&
		slices.EqualFunc(writer.Fields, label.Fields, sameField) &&
		slices.Equal(writer.Symbols, label.Symbols[:min(len(writer.Symbols), len(label.Symbols))]) &&
		slices.EqualFunc(writer.Branches, label.Branches[:min(len(writer.Branches), len(label.Branches))], sameBranch) &&
		sameLayout(writer.Items, label.Items) && sameLayout(writer.Values, label.Values)
}

func withoutNamespace(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }

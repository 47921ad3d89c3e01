// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/codec/schemacodec"
	"github.com/longshore-go/longshore/host/internal/consume/engine"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// schemaSource chooses the endpoint on which a subscription looks up a [core.SchemaHeader]. That is
// the subscription's own endpoint, unless it reads the retry copies or dead letters of another
// endpoint that stores schemas.
type schemaSource struct {
	own      *attachedEndpoint
	upstream []*attachedEndpoint
}

// schemaFinder looks up schemas through an endpoint's plugin.
type schemaFinder struct{ endpoint *attachedEndpoint }

// provideSchemas wraps the handlers in o, so that codecs find the subscription's schemaSource in their context.
func (s *servedSubscription) provideSchemas(o *engine.Options) {
	s.schemaSource = schemaSource{own: s.endpoint, upstream: s.upstreamEndpoints()}
	if s.endpoint.run.opts.codecs.transport == nil {
		return
	}
	handle := o.Handle
	o.Handle = func(ctx context.Context, d *settlement.Delivery) settlement.HandlerResult {
		return handle(schemacodec.WithSource(ctx, &s.schemaSource), d)
	}
	if o.Batch == nil {
		return
	}
	open, handleAll := o.Batch.Open, o.Batch.Handle
	o.Batch.Open = func(ctx context.Context, d *settlement.Delivery) (settlement.HandlerResult, bool) {
		return open(schemacodec.WithSource(ctx, &s.schemaSource), d)
	}
	o.Batch.Handle = func(ctx context.Context, ds []*settlement.Delivery, results []settlement.HandlerResult) int {
		return handleAll(schemacodec.WithSource(ctx, &s.schemaSource), ds, results)
	}
}

// upstreamEndpoints returns the other endpoints whose copies or dead letters reach s, even indirectly.
func (s *servedSubscription) upstreamEndpoints() (upstream []*attachedEndpoint) {
	reached := []*servedSubscription{s}
	for i := 0; i < len(reached); i++ {
		for _, a := range s.endpoint.run.endpoints {
			for _, sender := range a.subs {
				if !sender.sendsCopiesTo(reached[i]) || slices.Contains(reached, sender) {
					continue
				}
				reached = append(reached, sender)
				if a != s.endpoint && !slices.Contains(upstream, a) {
					upstream = append(upstream, a)
				}
			}
		}
	}
	return upstream
}

// sendsCopiesTo reports whether the given subscription receives the retry copies or dead letters of s.
func (s *servedSubscription) sendsCopiesTo(reader *servedSubscription) bool {
	reaches := func(to core.Destination, purpose transportpb.Purpose) bool {
		return to.Endpoint == reader.endpoint.config.name &&
			slices.Contains(s.endpoint.run.targetReport(to, purpose).GetReturnsTo(), reader.id)
	}
	return reaches(s.retryRoute.To, transportpb.Purpose_PURPOSE_RETRY) || reaches(s.deadLetterRoute.To, transportpb.Purpose_PURPOSE_DEAD_LETTER)
}

// Finder implements schemacodec.Source.
func (s *schemaSource) Finder() (schemacodec.Finder, error) {
	chosen := s.own
	for _, a := range s.upstream {
		if g := a.supervisor.Current(); g != nil && !g.FindsSchemas {
			continue
		}
		if chosen != s.own {
			return nil, fmt.Errorf("%w: the message may be from endpoint %s or %s; give them separate retry and dead-letter destinations",
				schemacodec.ErrUnavailable, chosen.config.name, a.config.name)
		}
		chosen = a
	}
	return schemaFinder{chosen}, nil
}

// isAt reports whether schemas are looked up on the named endpoint.
func (s *schemaSource) isAt(endpoint string) bool {
	finder, err := s.Finder()
	return err == nil && finder.(schemaFinder).endpoint.config.name == endpoint
}

// FindSchema implements schemacodec.Finder.
func (f schemaFinder) FindSchema(ctx context.Context, reference string) (format, definition string, err error) {
	name, g := f.endpoint.config.name, f.endpoint.supervisor.Current()
	if g == nil {
		return "", "", fmt.Errorf("%w: endpoint %s is down", schemacodec.ErrUnavailable, name)
	}
	if !g.FindsSchemas {
		return "", "", errors.New("endpoint " + name + " cannot look up schemas; replay the message to the subscription that first received it")
	}
	r, err := g.Link().FindSchema(ctx, &transportpb.FindSchemaRequest{Reference: reference})
	if err != nil {
		return "", "", fmt.Errorf("%w: endpoint %s: %w", schemacodec.ErrUnavailable, name, err)
	}
	if r.GetFault() == nil {
		return r.GetFormat(), r.GetDefinition(), nil
	}
	fault := convert.ToFault(r.GetFault())
	if fault.Code == core.FaultNotFound || fault.Code == core.FaultTooLarge {
		return "", "", fault
	}
	return "", "", fmt.Errorf("%w: endpoint %s: %w", schemacodec.ErrUnavailable, name, fault)
}

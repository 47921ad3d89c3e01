// SPDX-License-Identifier: Apache-2.0

// Package destination checks that a service's fixed destinations exist. The host does that at
// startup. The doctor does it on a connection of its own, where it also checks the sources of
// subscriptions. It reaches into the host through contexts, which keeps that out of the public API.
package destination

import (
	"context"
	"errors"
	"strings"
	"sync"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// maxConcurrent limits the requests in flight, since each may take a channel at the broker.
const maxConcurrent = 8

// Fixed is a destination or a source that the configuration names.
type Fixed struct {
	To     core.Destination
	Target *transportpb.Target
	Source *transportpb.Registration // in place of Target
	Uses   []Use
	// Subscribed reports that the service also subscribes to the destination.
	Subscribed bool
}

// Use is a rule or publisher that names a destination. Its fields are those of host.Finding.
type Use struct {
	Endpoint, Subscription, Option string
	Places                         []string
}

// Result is what a plugin has found out about a destination.
type Result struct {
	Fixed
	// Missing reports that the destination does not exist and a publish would not create it, or
	// that it cannot take messages.
	Missing bool
	// Doubtful reports that the destination may refuse or discard messages.
	Doubtful bool
	// Err describes a missing or doubtful destination, or why the plugin cannot tell. It is nil
	// if the destination exists or would be created.
	Err error
}

// Problem returns what is wrong with a missing or doubtful destination, and the fix.
func (r Result) Problem() (message, fix string) {
	message, fix, _ = strings.Cut(r.Err.Error(), "; ")
	if r.Source != nil { // its use names it
		return message, fix
	}
	return r.To.String() + ": " + message, fix
}

// Find asks a connected plugin about each destination, until ctx is done.
func Find(ctx context.Context, plugin link.Link, all []Fixed) []Result {
	results := make([]Result, len(all))
	slots := make(chan struct{}, maxConcurrent)
	var requests sync.WaitGroup
	for i, d := range all {
		slots <- struct{}{}
		requests.Go(func() {
			results[i] = find(ctx, plugin, d)
			<-slots
		})
	}
	requests.Wait()
	return results
}

var errNoAnswer = errors.New("the broker did not answer in time")

func find(ctx context.Context, plugin link.Link, d Fixed) Result {
	request := &transportpb.FindDestinationRequest{Source: d.Source, Subscribed: d.Subscribed}
	if t := d.Target; t != nil {
		request.Destination = &transportpb.Target{Name: t.GetName(), Purpose: t.GetPurpose(), Options: t.GetOptions()}
	}
	r, err := plugin.FindDestination(ctx, request)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return Result{Fixed: d, Err: errNoAnswer}
	case err != nil:
		return Result{Fixed: d, Err: err}
	case r.GetFault() != nil:
		fault := convert.ToFault(r.GetFault())
		return Result{Fixed: d, Missing: fault.Code == core.FaultNotFound, Err: fault}
	case r.GetRisk() != nil:
		return Result{Fixed: d, Missing: true, Err: asError(r.GetRisk())}
	case r.GetWarning() != nil:
		return Result{Fixed: d, Doubtful: true, Err: asError(r.GetWarning())}
	default:
		return Result{Fixed: d}
	}
}

func asError(f *transportpb.Finding) error { return errors.New(f.GetMessage() + "; " + f.GetFix()) }

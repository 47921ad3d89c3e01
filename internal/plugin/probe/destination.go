// SPDX-License-Identifier: Apache-2.0

package probe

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

// maxConcurrent limits the requests in flight, because each may open a channel at the broker.
const maxConcurrent = 8

// Fixed is a destination or source whose name is fixed in the configuration.
type Fixed struct {
	To     core.Destination
	Target *transportpb.Target
	Source *transportpb.Registration // set instead of Target for a source
	Uses   []Use
	// Subscribed reports that the service also subscribes to the destination.
	Subscribed bool
	// NoDeadLetterQueue is the startup error if the source has no dead-letter queue, or nil if it needs none.
	NoDeadLetterQueue *Refusal
}

// Refusal says why a service cannot start. Its fields are those of host.Finding.
type Refusal struct{ Message, Fix string }

// Use is a rule or publisher that names a destination. Its fields are those of host.Finding.
type Use struct {
	Endpoint, Subscription, Option string
	Places                         []string
}

// Result is the outcome of a plugin's check of one destination.
type Result struct {
	Fixed
	// Missing reports that the destination does not exist and a publish would not create it, or
	// that it cannot take messages.
	Missing bool
	// Doubtful reports that the destination may refuse or discard messages.
	Doubtful bool
	// Refused reports that the service cannot start on this source.
	Refused bool
	// Message and Fix describe a missing, doubtful or refused destination.
	Message, Fix string
	// Err is set if the plugin could not check the destination.
	Err error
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
	result := Result{Fixed: d}
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		result.Err = errNoAnswer
	case err != nil:
		result.Err = err
	case r.GetFault() != nil:
		fault := convert.ToFault(r.GetFault())
		if fault.Code != core.FaultNotFound {
			return Result{Fixed: d, Err: fault}
		}
		result.Missing = true
		result.Message, result.Fix, _ = strings.Cut(fault.Error(), "; ") // a plugin's fault has no field for its fix
	case r.GetRisk().GetOption() == "dead_letter" && d.NoDeadLetterQueue != nil: // see pluginapi.SourceFinder
		result.Refused, result.Message, result.Fix = true, d.NoDeadLetterQueue.Message, d.NoDeadLetterQueue.Fix
	case r.GetRisk() != nil:
		result.Missing, result.Message, result.Fix = true, r.GetRisk().GetMessage(), r.GetRisk().GetFix()
	case r.GetWarning() != nil:
		result.Doubtful, result.Message, result.Fix = true, r.GetWarning().GetMessage(), r.GetWarning().GetFix()
	}
	if result.Message != "" && d.Source == nil { // a source's name is already in Uses, so do not repeat it
		result.Message = d.To.String() + ": " + result.Message
	}
	return result
}

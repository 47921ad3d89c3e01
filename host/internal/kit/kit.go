// SPDX-License-Identifier: Apache-2.0

// Package kit is what a host tells the kit for tests, host/hosttest, and nobody
// else.
package kit

import (
	"context"

	"github.com/longshore-go/longshore/pluginapi"
)

type key struct{}

// Ask returns a context with which a host's Run calls told, once and before it
// starts anything, with the transports of its endpoints that run in process.
func Ask(ctx context.Context, told func(inProcess []pluginapi.Transport)) context.Context {
	return context.WithValue(ctx, key{}, told)
}

// Asked returns what Ask put into ctx, nil without.
func Asked(ctx context.Context) func(inProcess []pluginapi.Transport) {
	told, _ := ctx.Value(key{}).(func([]pluginapi.Transport))
	return told
}

// Repeatable is a transport whose subscriptions get a fixed default window, so that the
// order of deliveries does not depend on the speed of the machine.
type Repeatable interface{ Repeatable(Token) }

// Token keeps transports outside this module from implementing Repeatable.
type Token struct{}

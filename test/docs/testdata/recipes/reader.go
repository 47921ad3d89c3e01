// SPDX-License-Identifier: Apache-2.0

// Package recipes tests the code of the recipes in docs/guides, which TestRecipes adds to it.
package recipes

import (
	"context"

	"github.com/longshore-go/longshore/host"
)

// The recipes for consumer groups and watermill use these types, but do not define them.
type (
	OrderPaid struct{ Order int64 }
	Shipment  struct{ Order int64 }
)

func bookCourier(context.Context, *host.Message[Shipment]) error { return nil }

// SPDX-License-Identifier: Apache-2.0

package process

import (
	"context"

	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Describe starts a plugin, stops it and returns its description.
func Describe(ctx context.Context, o Options) (*transportpb.DescribeResponse, error) {
	p, err := Start(ctx, 1, o)
	if err != nil {
		return nil, err
	}
	return p.Description(), p.End(ctx)
}

// Identify is like Describe for an executable whose transport name is not yet known.
func Identify(ctx context.Context, path string) (*transportpb.DescribeResponse, error) {
	return Describe(ctx, Options{Path: path, anyName: true})
}

// SPDX-License-Identifier: Apache-2.0

package service

import (
	"context"
	"flag"
	"io"
)

func (s Service) doctor(ctx context.Context, args []string, stdout io.Writer) error {
	if err := parseFlags(flag.NewFlagSet("doctor", flag.ContinueOnError), args, stdout); err != nil {
		return err
	}
	journal, err := s.check()
	if err != nil {
		return err
	}
	_, err = s.NewHost(journal.Unopened()).Explain(ctx)
	return err
}

// SPDX-License-Identifier: Apache-2.0

package service

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/app/doctor"
	"github.com/longshore-go/longshore/internal/app/serve"
	"github.com/longshore-go/longshore/internal/text/term"
)

// Doctor checks that the service can run here, looks for ways to lose messages, and writes a report. It handles
// no message. args are the flags of the command doctor; see [Service.Main]. It returns an error if a check
// fails, or if it finds a risk under --strict:
//
//	err := orders.Doctor(t.Context(), t.Output(), "--strict", "--offline")
func (s Service) Doctor(ctx context.Context, stdout io.Writer, args ...string) error {
	s.Logger = slog.New(slog.DiscardHandler) // logs would repeat the report
	checked := doctor.Service{
		NewHost: func(opts ...host.Option) (*host.Host, []host.Finding) { return s.NewHost(opts...), nil },
		Format:  host.Finding.String, Log: s.Logger,
	}
	flags := flag.NewFlagSet("doctor", flag.ContinueOnError)
	strict := flags.Bool("strict", false, doctor.StrictHelp)
	var accepted []string
	flags.Func("accept-risk", doctor.AcceptRiskHelp, func(name string) error {
		accepted = append(accepted, name)
		return nil
	})
	flags.BoolVar(&checked.Offline, "offline", false, doctor.OfflineHelp)
	flags.DurationVar(&checked.Timeout, "timeout", doctor.DefaultTimeout, doctor.TimeoutHelp)
	isJSON := jsonFlag(flags)
	proceed, err := parseFlags(flags, args, stdout, "")
	if !proceed {
		return err
	}
	if checked.Timeout <= 0 {
		return &serve.UsageError{Err: fmt.Errorf("--timeout cannot be %v: use a positive duration such as 10s", checked.Timeout)}
	}
	if checked.Journal, err = s.check(); err != nil {
		return err
	}
	var report doctor.Report
	report.CheckService(ctx, checked)
	report.Accept(accepted)
	if *isJSON {
		return errors.Join(report.Err(*strict), term.WriteJSON(stdout, report))
	}
	file, _ := stdout.(*os.File)
	_, err = io.WriteString(stdout, report.Text(term.StyleFor(file, os.LookupEnv)))
	return errors.Join(report.Err(*strict), err)
}

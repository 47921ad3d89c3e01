// SPDX-License-Identifier: Apache-2.0

package file_test

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/plugins/file"
	"github.com/longshore-go/longshore/plugins/file/settings"
)

// This service replays a stream file from a timestamp and exits at the end of the
// file. The sample file holds three days of port calls, starting on 28 November.
func Example_replayFromTime() {
	h := host.New(host.WithLogger(slog.New(slog.DiscardHandler)))
	plugin := host.Plugin{Name: "file", InProcess: file.New()} // omit InProcess to use the installed plugin
	harbour := h.Endpoint("harbour", plugin, settings.Settings{Path: "testdata/harbour.ss", ExistingOnly: true})

	midnight := time.Date(2026, time.November, 29, 0, 0, 0, 0, time.UTC)
	calls := harbour.Subscription("calls", host.Options(settings.Subscription{
		Start:  settings.After(midnight.Add(-time.Millisecond)), // After is exclusive
		Replay: true,                                            // stop at the end of the file
	}))
	perDay := map[string]int{}
	host.Handle(calls, func(_ context.Context, m *host.Message[[]byte]) error {
		perDay[m.Published().UTC().Format(time.DateOnly)]++
		return nil
	}, host.Lossy()) // a report can skip a bad record, which stays in the file
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	fmt.Println(perDay)
	// Output: map[2026-11-29:5 2026-11-30:2]
}

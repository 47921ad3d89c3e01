// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"context"
	"flag"
	"fmt"
	"testing"
	"time"
)

var (
	rounds = flag.Int("rounds", 6, "samples per variant; benchstat needs 6 for a confidence interval")
	scale  = flag.Float64("scale", 1, "multiplier for all message counts")
)

const (
	payloadSize = 512
	minMessages = 10 // the fewest messages in a sample, however low the scale
	// sampleTimeout turns a lost message or a stall into a failure.
	sampleTimeout = 10 * time.Minute
)

// A variant is one column of the report. List "default" first: benchstat compares
// the others with it. A variant that changes a setting is named "tuned-...".
type variant struct {
	name string
	run  func(*sample)
}

// A sample is one run of one variant.
type sample struct {
	*testing.B
	n int // messages to process

	ctx   context.Context
	abort context.CancelCauseFunc // fails the sample from any goroutine
}

// compare measures one row of the report, with n messages per sample. Unlike
// "go test -count" it interleaves the variants and rotates their order, so that
// machine noise and broker warm-up affect all of them alike.
func compare(b *testing.B, name string, n int, variants ...variant) {
	runRounds(b, *rounds, name, n, variants)
}

// compareOnce is like compare, but runs one round. Use it for long samples and for figures that vary little.
func compareOnce(b *testing.B, name string, n int, variants ...variant) {
	runRounds(b, 1, name, n, variants)
}

func runRounds(b *testing.B, rounds int, name string, n int, variants []variant) {
	b.Run("case="+name, func(b *testing.B) {
		for round := range rounds {
			for i := range variants {
				v := variants[(round+i)%len(variants)]
				b.Run(fmt.Sprintf("variant=%s/round=%d", v.name, round+1), func(b *testing.B) {
					if b.N != 1 {
						b.Fatal("samples have a fixed size: pass -benchtime=1x")
					}
					v.run(newSample(b, n))
					b.ReportMetric(0, "ns/op") // hide this metric, because it includes setup
				})
			}
		}
	})
}

func newSample(b *testing.B, n int) *sample {
	ctx, cancel := context.WithTimeout(b.Context(), sampleTimeout)
	b.Cleanup(cancel)
	s := &sample{B: b, n: max(int(float64(n)**scale), minMessages)}
	s.ctx, s.abort = context.WithCancelCause(ctx)
	return s
}

func (s *sample) check(err error) {
	if err != nil {
		s.Helper() // Helper is slow, so a measured loop calls it only on failure
		s.Fatal(err)
	}
}

// await polls until done returns true.
func (s *sample) await(what string, done func() bool) {
	s.Helper()
	for !done() {
		if err := context.Cause(s.ctx); err != nil {
			s.Fatalf("wait for %s: %v", what, err)
		}
		time.Sleep(time.Millisecond)
	}
}

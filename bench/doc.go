// SPDX-License-Identifier: Apache-2.0

// Package bench holds the end-to-end benchmarks that "make bench" runs. They need the integration
// build tag. The results are in docs/reference/performance.md.
//
//	make bench ROUNDS=3                  # everything, in about 45 minutes; run "make needs" first
//	make bench BENCH='Host|File|ZeroMQ'  # these parts need only Go
//	make bench BENCH='Realistic/broker=PostgreSQL'
//	make bench BENCH='Host/case=json' ROUNDS=10 SCALE=10
//
// BENCH matches the names of the Benchmark functions, whose comments describe their setups. SCALE
// multiplies the message counts. Values far below 1 only check that the benchmarks run, because
// the messages then fit in buffers. Raw samples are saved in bin/bench.txt.
//
// For a CPU profile of longshore's last sample in Ordinary, Realistic, Production, Tutorial or KeyOrder,
// set LONGSHORE_BENCH_PROFILE to an absolute path. To add a row, call compare from a benchmark.
//
// # Method
//
//   - The variants of a row take turns, in rotating order, for ROUNDS rounds (default 6). Rows that
//     use compareOnce run once: large backlogs, slow handlers, idle replicas and commit latency.
//   - benchstat compares each variant with the first column, which is longshore with default
//     settings. Changed settings are labelled "tuned".
//   - Each sample starts a new host and processes a fixed number of messages. The first tenth is
//     warm-up. A missing message fails the run. Times for a whole backlog follow from its rate.
//   - Payloads are JSON with a seeded mix of words and random IDs.
//   - Consumers count handler calls, and ack after the handler. Publishers count confirmations, with
//     256 in flight; watermill uses 256 goroutines. ZeroMQ confirms before the peer receives.
//   - A bare client runs in one process, with the same settings as the plugin.
//   - CPU time covers the host and plugin, or the library, but not the broker or peer. CPU time and
//     plugin memory are reported only on Linux.
//   - A proxy adds round trips. In BenchmarkProxy its 1 ms measures 1.2 ms, and its 10 ms 10.4 ms.
package bench

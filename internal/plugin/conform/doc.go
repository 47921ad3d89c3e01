// SPDX-License-Identifier: Apache-2.0

// Package conform tests that a transport plugin follows docs/internals/protocol.md. It runs the
// built binary as a host would and uses only the wire protocol, so the plugin can be
// written in any language.
//
// [Run] takes a [Subject], which is the plugin with its settings, and works in three
// steps:
//
//  1. It starts the plugin, configures it and connects once to learn its capabilities
//     ([PluginInfo]). A problem here is returned as an error.
//  2. It runs each [Case] that applies to those capabilities. A case gets a [Trial],
//     which works like testing.T and has its own plugin processes, directory and
//     messages.
//  3. It returns a [Report], in which each case is passed, failed, not applicable or
//     not proved. The last comes with what a user of the plugin risks.
//
// # The path of a message
//
// A case starts a [Process] and opens a [Sub]. Trial.Feed creates a message with a
// unique key in its payload, and sends it through the subject's injector or the
// plugin's [Publisher]. The Sub receives it as a [Delivery]. The case finds the
// delivery by key, sends a verdict and checks the result. Publish cases read the
// destination with a [Collector] instead.
//
// Sub, Publisher and Process also check the rules that hold in every case, such as
// sequential ids, credit limits and the order of results.
//
// The cases are in the files case_*.go, where each function named case... is the body
// of one case. All other files are the harness. Cases whose ids start with "honesty/"
// check that a plugin refuses the operations that it does not declare.
//
// # Caveats
//
//   - On a loaded Linux machine, the exit, heartbeat and Close deadlines stretch by up to ten times.
//   - Checks for I/O before Connect use /proc. On macOS, setup/no-io is not run.
//   - On Windows, the cases that need /proc or signals are not applicable.
//   - A declared max_deliveries is tested up to 100 deliveries. Without one, the suite tests 25.
//   - If a plugin's backlog counts lag, a wrong count fails only if --wait is over twice that lag.
//     Otherwise the case is not proved.
package conform

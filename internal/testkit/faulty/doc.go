// SPDX-License-Identifier: Apache-2.0

// Package faulty lists the defects that the test plugin longshore-transport-faulty can
// simulate. They test the conformance suite itself.
//
// A [Defect] is one violation of docs/internals/protocol.md, and names the conformance case that
// must catch it. [Find] turns a defect's name into a [Behavior], the switches and hooks
// that the plugin consults. Without a defect, the plugin passes every case.
package faulty

// SPDX-License-Identifier: Apache-2.0

// Package api tests that the exported Go API only grows.
//
// Every line of testdata/released.txt, the API of the latest release, must stay true.
// testdata/added.txt lists the additions since, for review; rewrite it with
// go test ./test/api -update. make baseline moves a release's lines to released.txt.
//
// A released type may move to another package if an alias keeps its name.
package api

// SPDX-License-Identifier: Apache-2.0

// Package install tests installation as a new user: with an empty home directory,
// outside the checkout. Its tests need the integration build tag and git.
package install

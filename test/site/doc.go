// SPDX-License-Identifier: Apache-2.0

// Package site tests the documentation site that make docs builds. Its tests need the integration tag.
package site

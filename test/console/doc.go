// SPDX-License-Identifier: Apache-2.0

// Package console tests the web console in Chromium. Its test needs the integration tag.
package console

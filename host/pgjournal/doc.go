// SPDX-License-Identifier: Apache-2.0

// Package pgjournal keeps a journal in PostgreSQL.
package pgjournal

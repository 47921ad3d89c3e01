// SPDX-License-Identifier: Apache-2.0

// Package schema describes the ledger's table to ent.
package schema

import (
	"entgo.io/ent"
	"entgo.io/ent/schema/field"
)

// Entry is a row of the ledger.
type Entry struct{ ent.Schema }

// Fields returns the columns other than id.
func (Entry) Fields() []ent.Field {
	return []ent.Field{field.String("account"), field.Int64("cents")}
}

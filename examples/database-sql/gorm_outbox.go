// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"database/sql"

	"gorm.io/gorm"

	"github.com/longshore-go/longshore/host"
)

// bookAndPublish commits a row and an outbox message together. It is for code outside the inbox,
// such as an HTTP handler. An inbox handler calls PublishWith instead.
func (l *ledger) bookAndPublish(ctx context.Context, booked *host.Publisher[Transfer], t Transfer) error {
	return l.orm.WithContext(ctx).Transaction(func(tx *gorm.DB) error {
		if err := tx.Create(&Entry{Account: t.Account, Cents: t.Cents}).Error; err != nil {
			return err
		}
		return booked.PublishTx(ctx, l.journal.SQLTx(sqlTx(tx.Statement.ConnPool)), t)
	})
}

// sqlTx returns the *sql.Tx of a GORM transaction. Outside a transaction it returns nil, which
// makes PublishTx fail.
func sqlTx(conn gorm.ConnPool) *sql.Tx {
	if prepared, ok := conn.(*gorm.PreparedStmtTX); ok { // with GORM's PrepareStmt option
		return sqlTx(prepared.Tx)
	}
	tx, _ := conn.(*sql.Tx)
	return tx
}

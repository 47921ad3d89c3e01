// SPDX-License-Identifier: Apache-2.0

package pgprepare

import (
	"slices"
	"strings"
	"unicode"

	"github.com/jackc/pgx/v5"
)

// isPlainWrite reports whether q is an INSERT, UPDATE or DELETE with positional parameters that
// returns no rows. It may miss some, which then stay unprepared.
func isPlainWrite(q *pgx.QueuedQuery) bool {
	if len(q.Arguments) == 0 || !strings.Contains(q.SQL, "$1") {
		return false
	}
	switch q.Arguments[0].(type) {
	case pgx.QueryExecMode, pgx.QueryRewriter: // the caller has chosen a mode, or pgx sends other SQL
		return false
	}
	for word := range strings.FieldsFuncSeq(withoutLeadingComments(q.SQL), isSeparator) {
		return isOneOf(word, "insert", "update", "delete") && !hasWord(q.SQL, "returning") && !hasRelativeTime(q.SQL)
	}
	return false
}

// hasRelativeTime reports whether sql may have a literal such as 'now'. PostgreSQL evaluates it only
// once in a prepared statement, unlike the function now().
func hasRelativeTime(sql string) bool {
	return hasWord(strings.ReplaceAll(strings.ToLower(sql), "now()", ""), "now", "today", "tomorrow", "yesterday")
}

// mayDeallocate reports whether sql may contain DEALLOCATE or DISCARD.
func mayDeallocate(sql string) bool { return hasWord(sql, "deallocate", "discard") }

// withoutLeadingComments removes line comments, such as those that sqlc starts a query with. The
// result is empty if a block comment follows.
func withoutLeadingComments(sql string) string {
	sql = strings.TrimSpace(sql)
	for strings.HasPrefix(sql, "--") {
		_, sql, _ = strings.Cut(sql, "\n")
		sql = strings.TrimSpace(sql)
	}
	if strings.HasPrefix(sql, "/*") {
		return ""
	}
	return sql
}

func hasWord(sql string, words ...string) bool {
	for word := range strings.FieldsFuncSeq(sql, isSeparator) {
		if isOneOf(word, words...) {
			return true
		}
	}
	return false
}

func isOneOf(word string, words ...string) bool {
	return slices.ContainsFunc(words, func(w string) bool { return strings.EqualFold(word, w) })
}

func isSeparator(r rune) bool { return r != '_' && !unicode.IsLetter(r) }

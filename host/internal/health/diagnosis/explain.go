// SPDX-License-Identifier: Apache-2.0

package diagnosis

import "errors"

// explainedError is a journal's error with its description for the person on call.
type explainedError struct {
	error
	headline, fix string
}

func (e explainedError) Unwrap() error { return e.error }

// Explain attaches a headline and a fix to a journal's error, without changing its message. The
// fix is worded like the end of an error message, and may be empty.
func Explain(err error, headline, fix string) error { return explainedError{err, headline, fix} }

// JournalFailure returns the finding for the error of a failing journal.
func JournalFailure(err error) Finding {
	e, _ := errors.AsType[explainedError](err)
	return Finding{Kind: Journal, Cause: e.headline, Detail: e.fix, Error: err.Error()}
}

// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"time"

	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/app/letterfile"
)

const (
	maxImportBytes = 64 << 20 // an upload is buffered in a temporary file until it has been validated
	// transferTimeout replaces the server's timeouts, which suit small requests.
	transferTimeout = 10 * time.Minute
)

// allowTransfer extends the deadlines of a request to transferTimeout, for a large upload or download.
func allowTransfer(w http.ResponseWriter, r *http.Request) (*http.Request, context.CancelFunc) {
	deadline, c := time.Now().Add(transferTimeout), http.NewResponseController(w)
	// The errors are ignored. If middleware hides these methods, the server's own timeouts apply.
	_, _ = c.SetReadDeadline(deadline), c.SetWriteDeadline(deadline.Add(time.Minute))
	ctx, cancel := context.WithDeadline(r.Context(), deadline)
	return r.WithContext(ctx), cancel
}

func (a deadLetterAPI) importLetters(w http.ResponseWriter, r *http.Request) {
	r, cancel := allowTransfer(w, r)
	defer cancel()
	if r.URL.RawQuery != "" {
		writeError(w, errorf(http.StatusBadRequest, "unexpected query string: an import takes no parameters"))
		return
	}
	added, skipped, err := letterfile.Import(r.Context(), http.MaxBytesReader(w, r.Body, maxImportBytes), a.journal.Editor)
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		err = errorf(http.StatusRequestEntityTooLarge, "import exceeds %d MiB: split it, or use longshore dlq import", maxImportBytes>>20)
	} else if errors.Is(err, fs.ErrInvalid) && added == 0 {
		err = statusError{err, http.StatusBadRequest}
	}
	a.audit.record(r, "import", []any{"added", added, "skipped", skipped}, err)
	writeResult(w, map[string]int{"added": added, "skipped": skipped}, err)
}

// export is a POST route, so the read-only token cannot use it. An export contains unredacted headers.
func (a deadLetterAPI) export(w http.ResponseWriter, r *http.Request) {
	r, cancel := allowTransfer(w, r)
	defer cancel()
	var s selection
	filter, err := s.read(r, &s)
	if err != nil {
		writeError(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	n := 0
	for p := (journal.Page{Limit: maxPageSize}); err == nil; {
		var letters []journal.DeadLetter
		letters, err = a.journal.DeadLetters(r.Context(), filter, p)
		if len(letters) == 0 {
			break
		}
		for i := 0; err == nil && i < len(letters); i++ {
			p.After, n, err = letters[i].ID, n+1, letterfile.Write(w, letters[i])
		}
	}
	a.audit.record(r, "export", s.attrs("count", n), err)
	switch {
	case err != nil && n == 0:
		writeError(w, err)
	case err != nil:
		panic(http.ErrAbortHandler) // abort the response, so that a partial export does not look complete
	}
}

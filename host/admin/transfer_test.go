// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/journal"
)

const (
	exportAll = `POST /api/v1/dead-letters/export {"all":true}`
	importing = "POST /api/v1/dead-letters/import "
)

func TestAnExportIsImportedWholeOrNotAtAll(t *testing.T) {
	if testing.Short() {
		t.Skip("needs an export of the largest size; make test runs it")
	}
	from, to := newFixture(t), newFixture(t)
	m := core.Message{Name: "old", Payload: []byte("\xff\r\n"), Headers: core.Headers{{Name: "Authorization", Value: []byte("hunter2")}}}
	from.storeMessages(slices.Repeat([]core.Message{m}, maxPageSize+1)...)
	export := from.expect(request(exportAll), 200, "").Body.String()

	to.expect(request(importing+export+"nonsense"), 400, "line 502")
	to.expect(request(importing+export+strings.Repeat(strings.Repeat(" ", 1<<20)+"\n", maxImportBytes>>20)), 413, "64 MiB")
	to.expect(request(importing+export), 200, `{"added":501,"skipped":0}`)
	to.expect(request(importing+export), 200, `{"added":0,"skipped":501}`)
	l, err := to.options.Inspector.DeadLetter(t.Context(), "1")
	must(t, err)
	equal(t, l.Message, m)
}

// deadlineRecorder is a ResponseWriter that records the read and write deadlines set on it.
type deadlineRecorder struct {
	*httptest.ResponseRecorder
	read, write time.Time
}

func (d *deadlineRecorder) SetReadDeadline(t time.Time) error  { d.read = t; return nil }
func (d *deadlineRecorder) SetWriteDeadline(t time.Time) error { d.write = t; return nil }

func TestTransfersOutlastTheServersTimeouts(t *testing.T) {
	f := newFixture(t)
	for _, line := range []string{exportAll, importing} {
		w, least := &deadlineRecorder{ResponseRecorder: httptest.NewRecorder()}, time.Now().Add(transferTimeout)
		f.handler.ServeHTTP(w, request(line))
		equal(t, []bool{w.read.Before(least), w.write.Before(least)}, []bool{false, false})
	}
}

// failingInspector fails after the first page of dead letters.
type failingInspector struct{ journal.Inspector }

func (failingInspector) DeadLetters(_ context.Context, _ journal.DeadLetterFilter, p journal.Page) ([]journal.DeadLetter, error) {
	if p.After != "" {
		return nil, errors.New("disk failed")
	}
	letters := make([]journal.DeadLetter, 1)
	letters[0].ID, letters[0].Message.Payload = "1", make([]byte, 1<<20) // too large to buffer, so the response starts before the failure
	return letters, nil
}

func TestAFailedExportDoesNotLookComplete(t *testing.T) {
	f := newFixture(t)
	f.options.Inspector = failingInspector{}
	handler, err := New(f.host, f.options)
	must(t, err)
	server := httptest.NewServer(handler)
	defer server.Close()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, server.URL+"/api/v1/dead-letters/export", strings.NewReader(`{"all":true}`))
	must(t, err)
	r.Header.Set("Authorization", "Bearer "+testToken)
	response, err := server.Client().Do(r)
	must(t, err)
	defer response.Body.Close()
	if _, err := io.ReadAll(response.Body); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("got %v, want a broken response", err)
	}
}

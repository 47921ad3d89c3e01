// SPDX-License-Identifier: Apache-2.0

package install

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"
)

const (
	downloadTimeout = 30 * time.Minute
	stallTimeout    = time.Minute
	progressStep    = 8 << 20
)

// download fetches an archive or executable with the given SHA-256.
func download(client *http.Client, u *url.URL, sum []byte) fetcher {
	return func(ctx context.Context, dir string, progress io.Writer) error {
		ctx, stop := context.WithTimeout(ctx, downloadTimeout)
		defer stop()
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		stall := time.AfterFunc(stallTimeout, func() { cancel(fmt.Errorf("no data for %v", stallTimeout)) })
		defer stall.Stop()

		_, _ = fmt.Fprintf(progress, "Downloading from %s\n", u.Host)
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
		if err != nil {
			return err
		}
		// Some servers label a .tar.gz as gzip-encoded. Decoding it would change its checksum.
		req.Header.Set("Accept-Encoding", "identity")
		resp, err := client.Do(req)
		if err != nil {
			// Unwrap the error, because the outer one quotes the URL, whose query may
			// hold a token.
			return fmt.Errorf("download failed: %w; check the URL and the network", errors.Unwrap(err))
		}
		defer func() { _ = resp.Body.Close() }()
		switch {
		case resp.StatusCode != http.StatusOK:
			return fmt.Errorf("download failed with HTTP status %d; check the URL", resp.StatusCode)
		case resp.ContentLength > maxSize:
			return errTooLarge
		}
		return unpack(ctx, &progressReader{body: resp.Body, stall: stall, progress: progress}, dir, "download", sum)
	}
}

// progressReader reads a response body and reports its progress.
type progressReader struct {
	body     io.Reader
	stall    *time.Timer
	progress io.Writer
	received int
}

func (t *progressReader) Read(p []byte) (int, error) {
	n, err := t.body.Read(p)
	t.stall.Reset(stallTimeout)
	t.received += n
	if t.received%progressStep < n {
		_, _ = fmt.Fprintf(t.progress, "  %d MiB\n", t.received>>20)
	}
	if errors.Is(err, io.EOF) {
		t.stall.Stop()
	} else if err != nil {
		err = fmt.Errorf("download interrupted after %d bytes: %w; try again", t.received, err)
	}
	return n, err
}

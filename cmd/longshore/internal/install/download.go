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

	"github.com/longshore-go/longshore/internal/plugin/lockfile"
)

const (
	downloadTimeout = 30 * time.Minute
	stallTimeout    = time.Minute
	downloadName    = "download" // the file name of a download that is not an archive
	progressStep    = 8 << 20
	maxRedirects    = 10 // the same limit as in net/http
)

// parseHTTPS parses an https URL. Its error does not quote the URL, which may contain a token.
func parseHTTPS(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "https" || u.Host == "" {
		return nil, errors.New("use a valid https:// URL")
	}
	return u, nil
}

// publicURL returns u without the parts that may hold credentials.
func publicURL(u *url.URL) string {
	public := url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path, RawPath: u.RawPath}
	return public.String()
}

// usedOnlyHTTPS reports whether every request that led to resp was encrypted.
func usedOnlyHTTPS(resp *http.Response) bool {
	for ; resp != nil; resp = resp.Request.Response {
		if resp.Request.URL.Scheme != "https" {
			return false
		}
	}
	return true
}

// withoutReferer returns a copy of client that sends no Referer header after a redirect, because the
// previous URL may contain a token.
func withoutReferer(client *http.Client) *http.Client {
	private := *client
	private.CheckRedirect = func(req *http.Request, via []*http.Request) error {
		if len(via) >= maxRedirects {
			return fmt.Errorf("stopped after %d redirects", maxRedirects)
		}
		req.Header.Del("Referer")
		return nil
	}
	return &private
}

// download fetches an archive or executable. It must have the given SHA-256, unless that is empty.
func download(client *http.Client, u *url.URL, sum []byte) fetcher {
	return func(ctx context.Context, dir string, progress io.Writer) (lockfile.Origin, error) {
		origin := lockfile.Origin{URL: publicURL(u)}
		ctx, stop := context.WithTimeout(ctx, downloadTimeout)
		defer stop()
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		stall := time.AfterFunc(stallTimeout, func() { cancel(fmt.Errorf("no data for %v", stallTimeout)) })
		defer stall.Stop()

		_, _ = fmt.Fprintf(progress, "Downloading from %q\n", u.Host)
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
		if err != nil {
			return origin, err
		}
		// Some servers label a .tar.gz as gzip-encoded. Decoding it would change its checksum.
		req.Header.Set("Accept-Encoding", "identity")
		// Without this, GitHub's API sends a description of a release's asset instead of the file.
		req.Header.Set("Accept", "application/octet-stream")
		resp, err := withoutReferer(client).Do(req)
		if err != nil {
			// Unwrap the error, because the outer one quotes the URL, whose query may
			// hold a token.
			return origin, fmt.Errorf("download failed: %w; check the URL and the network", errors.Unwrap(err))
		}
		defer func() { _ = resp.Body.Close() }()
		switch {
		case resp.StatusCode != http.StatusOK:
			return origin, fmt.Errorf("download failed with HTTP status %d; check the URL", resp.StatusCode)
		case resp.ContentLength > maxSize:
			return origin, errTooLarge
		case len(sum) == 0 && !usedOnlyHTTPS(resp):
			return origin, errors.New("the server redirects to plain HTTP; use a URL that stays on HTTPS")
		}
		origin.SHA256, err = unpack(ctx, &progressReader{body: resp.Body, stall: stall, progress: progress}, dir, downloadName, sum)
		return origin, err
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

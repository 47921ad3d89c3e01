// SPDX-License-Identifier: Apache-2.0

package webhook

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/certtest"
	"github.com/longshore-go/longshore/pluginapi/credential"
)

// poolSize is the number of idle connections that fillPool leaves.
const poolSize = 3

// fillPool returns a client with poolSize idle connections. handler serves all later requests; pooled
// reports whether a request arrived on one of those connections.
func fillPool(t *testing.T, handler func(w http.ResponseWriter, r *http.Request, pooled bool)) *Client {
	t.Helper()
	var (
		pooled   sync.Map
		requests atomic.Int32
		all      = make(chan struct{})
	)
	c := client(t, func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		n := requests.Add(1)
		if n > poolSize {
			_, ok := pooled.Load(r.RemoteAddr)
			handler(w, r, ok)
			return
		}
		pooled.Store(r.RemoteAddr, true)
		if n == poolSize {
			close(all)
		}
		<-all
	})
	var wg sync.WaitGroup
	for range poolSize {
		wg.Go(func() {
			if _, err := c.Post(t.Context(), Input{}); err != nil { // without a body, net/http always keeps the connection
				t.Error(err)
			}
		})
	}
	wg.Wait()
	return c
}

func TestRequestOnAClosingConnectionIsSentOnceMoreOnANewOne(t *testing.T) {
	hangUp := func(http.ResponseWriter) { panic(http.ErrAbortHandler) }
	for name, tt := range map[string]struct {
		onPooled, onNew func(http.ResponseWriter)
		calls           int32
		want            error
	}{
		"closed": {hangUp, func(http.ResponseWriter) {}, 2, nil},
		"closed with 408": {func(w http.ResponseWriter) {
			w.Header().Set("Connection", "close")
			w.WriteHeader(http.StatusRequestTimeout)
		}, func(http.ResponseWriter) {}, 2, nil},
		"the message crashes the server": {hangUp, hangUp, 2, ErrConnection},
		"the response had begun":         {func(w http.ResponseWriter) { w.Header().Set("Content-Length", "9") }, nil, 1, ErrConnection},
	} {
		var calls atomic.Int32
		c := fillPool(t, func(w http.ResponseWriter, _ *http.Request, pooled bool) {
			calls.Add(1)
			if pooled {
				tt.onPooled(w)
			} else {
				tt.onNew(w)
			}
		})
		if _, err := c.Post(t.Context(), withHeaders()); !errors.Is(err, tt.want) || calls.Load() != tt.calls {
			t.Errorf("%s: got %v after %d requests, want %v after %d", name, err, calls.Load(), tt.want, tt.calls)
		}
	}
}

func TestSilentIdleConnectionsCostOneAttemptInAll(t *testing.T) {
	c := fillPool(t, func(_ http.ResponseWriter, r *http.Request, pooled bool) {
		if pooled {
			<-r.Context().Done()
		}
	})
	short, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := c.Post(short, withHeaders()); err == nil {
		t.Fatal("a silent connection answered")
	}
	if _, err := c.Post(t.Context(), withHeaders()); err != nil {
		t.Error(err)
	}
}

// muteFirst is a listener whose first connection stops sending once muted is set.
type muteFirst struct {
	net.Listener
	accepted, muted atomic.Bool
}

func (l *muteFirst) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil && !l.accepted.Swap(true) {
		conn = mutedConn{conn, &l.muted}
	}
	return conn, err
}

type mutedConn struct {
	net.Conn
	muted *atomic.Bool
}

func (c mutedConn) Write(p []byte) (int, error) {
	if c.muted.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func TestPingsReplaceASilentHTTP2Connection(t *testing.T) {
	t.Parallel()
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.Proto) }))
	listener := &muteFirst{Listener: server.Listener}
	server.Listener, server.EnableHTTP2 = listener, true
	server.StartTLS()
	t.Cleanup(server.Close)
	var ca certtest.Certificate
	ca.Leaf = server.Certificate()
	files := credential.TLS{CA: t.TempDir() + "/ca.pem"}
	if err := ca.Write(files.CA, ""); err != nil {
		t.Fatal(err)
	}
	c := newClient(t, Config{URL: server.URL, TLS: files, Timeout: 3 * minPing})
	c.config.Timeout = time.Minute // raise only the request timeout, for slow machines; the ping interval stays short
	for range 3 {
		if got, err := c.Post(t.Context(), withHeaders()); err != nil || string(got.Payload) != "HTTP/2.0" {
			t.Fatalf("got %q, %v", got.Payload, err)
		}
		listener.muted.Store(true)
	}
}

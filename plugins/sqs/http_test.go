// SPDX-License-Identifier: Apache-2.0

package sqs

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"strings"
	"testing"

	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// lateConn sends the request body "payload" at once, but blocks that Write call until the channel resume is closed.
type lateConn struct {
	net.Conn
	resume chan struct{}
}

func (c lateConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if bytes.HasSuffix(b, []byte("payload")) {
		<-c.resume
	}
	return n, err
}

func TestFastResponseDoesNotFailItsRequest(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.Copy(w, r.Body) }))
	defer server.Close()
	resume := make(chan struct{})
	transport := &http.Transport{DialContext: func(_ context.Context, network, address string) (net.Conn, error) {
		conn, err := net.Dial(network, address)
		return lateConn{conn, resume}, err
	}}
	defer transport.CloseIdleConnections()

	request, err := smithyhttp.NewStackRequest().(*smithyhttp.Request).SetStream(strings.NewReader("payload"))
	if err != nil {
		t.Fatal(err)
	}
	request.Method = http.MethodPost
	request.URL.Scheme, request.URL.Host = "http", server.Listener.Addr().String()
	request.ContentLength = int64(len("payload"))
	written := make(chan error, 1)
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{
		WroteRequest: func(info httptrace.WroteRequestInfo) { written <- info.Err },
	})

	response, _, err := smithyhttp.NewClientHandlerWithOptions(newAttempts(transport, waittest.Timeout)).Handle(ctx, request)
	close(resume)
	if err != nil {
		t.Fatal(err)
	}
	defer response.(*smithyhttp.Response).Body.Close()
	if err := waittest.Receive(t, written); err != nil {
		t.Errorf("writing the request failed with %v, which closes the connection before the response is read", err)
	}
}

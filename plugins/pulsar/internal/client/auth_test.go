// SPDX-License-Identifier: Apache-2.0

package client

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

func TestTokenErrorsHideTheQueryOfTheIssuer(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer server.Close()
	tokens := tokenSource{ctx: t.Context(), timeout: waittest.Timeout, settings: &settings.OAuth2{
		IssuerURL: settings.URL(server.URL + "?key=hunter2"), ClientID: "shop", ClientSecret: core.NewSecret("other"),
	}}
	if _, err := tokens.token(); err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("got %v, want an error without the query", err)
	}
}

// SPDX-License-Identifier: Apache-2.0

package client

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

func adminAt(t *testing.T, url string) *Admin {
	s := &settings.Settings{AdminURL: settings.URL(url), Token: core.NewSecret("hunter2"), OperationTimeout: core.Duration(time.Minute)}
	login, err := newCredentials(t.Context(), s, nil)
	if err != nil {
		t.Fatal(err)
	}
	a := newAdmin(login)
	t.Cleanup(a.transport.CloseIdleConnections)
	return a
}

func TestAdminFollowsARedirectWithItsCredentials(t *testing.T) {
	owner := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, `"`+r.URL.Path+" "+r.Header.Get("Authorization")+`"`)
	}))
	defer owner.Close()
	other := httptest.NewServer(http.RedirectHandler(strings.Replace(owner.URL, "127.0.0.1", "localhost", 1)+"/owned", http.StatusTemporaryRedirect))
	defer other.Close()
	var got string
	if err := adminAt(t, other.URL).Get(t.Context(), "x", &got); err != nil || got != "/owned Bearer hunter2" {
		t.Errorf("got %q and %v", got, err)
	}
}

func TestAdminTellsAMissingObjectFromAnOutage(t *testing.T) {
	for name, tt := range map[string]struct {
		status int
		body   string
		want   core.FaultCode
	}{
		"missing":           {http.StatusNotFound, `{"reason":"Topic not found"}`, core.FaultNotFound},
		"not Pulsar's 404":  {http.StatusNotFound, `<html>`, core.FaultUnavailable},
		"not Pulsar's page": {http.StatusOK, `<html>`, core.FaultUnavailable},
		"forbidden":         {http.StatusForbidden, `{"reason":"bad token hunter2"}`, core.FaultDenied},
		"broken":            {http.StatusInternalServerError, "", core.FaultUnavailable},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(tt.status)
			io.WriteString(w, tt.body)
		}))
		err := adminAt(t, server.URL).Get(t.Context(), "x", new(any))
		server.Close()
		if f, ok := errors.AsType[*core.Fault](err); !ok || f.Code != tt.want || strings.Contains(f.Error(), "hunter2") {
			t.Errorf("%s: got %#v, want %v without the token", name, err, tt.want)
		}
	}
}

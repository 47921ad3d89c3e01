// SPDX-License-Identifier: Apache-2.0

package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/host/hosttest"
)

func TestOrderWithoutAnAddressBecomesADeadLetter(t *testing.T) {
	s := new(shop)
	running := hosttest.StartService(t, s.service(), hosttest.NewBroker())

	request := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/orders", strings.NewReader(`{"ID":1}`))
	s.api().ServeHTTP(httptest.NewRecorder(), request)
	running.Wait()

	if dead := running.DeadLetters(); len(dead) != 1 {
		t.Errorf("got %d dead letters, want 1", len(dead))
	}
}

func TestDoctorFindsNoRisk(t *testing.T) {
	t.Chdir(t.TempDir())
	err := new(shop).service().Doctor(t.Context(), t.Output(), "--strict", "--offline", "--accept-risk", "journal:file_system")
	if err != nil {
		t.Error(err)
	}
}

// SPDX-License-Identifier: Apache-2.0

package admin_test

import (
	"crypto/rand"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/admin"
)

func ExampleNew() {
	h := host.New()
	// For retries and dead letters, also set Inspector to the result of journal.OpenAdmin,
	// or of a PostgreSQL journal's Admin method.
	handler, err := admin.New(h, admin.Options{Token: rand.Text()})
	if err != nil {
		log.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.Handle("/admin/", http.StripPrefix("/admin", handler)) // the console is at /admin/#token=TOKEN
	server := httptest.NewServer(mux)
	defer server.Close()

	response, err := http.Get(server.URL + "/admin/readyz")
	if err != nil {
		log.Fatal(err)
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	fmt.Println(response.StatusCode, string(body))
	// Output: 503 {"ready":false,"state":"new","reasons":["host is new"]}
}

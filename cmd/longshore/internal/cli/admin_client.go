// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
)

// parseAdminAddress splits a host:port or a console link into a base URL and a token.
// Its error does not quote the address, which may hold the token.
func parseAdminAddress(address string) (base *url.URL, token string, err error) {
	address, token, _ = strings.Cut(address, "#token=")
	if !strings.Contains(address, "://") && strings.Contains(address, ":") {
		address = "http://" + address
	}
	base, err = url.Parse(address)
	if err != nil || base.Host == "" || base.Scheme != "http" && base.Scheme != "https" {
		return nil, "", errors.New("invalid ADDRESS: use the value of --admin, such as 127.0.0.1:9090, or the console link")
	}
	return base, token, nil
}

// fetchAdmin requests a route of the admin server, decodes the response into result, and returns it.
// isComplete then tells whether the response is longshore's.
func fetchAdmin(ctx context.Context, route *url.URL, token string, result any, isComplete func() bool) (json.RawMessage, error) {
	header := http.Header{}
	switch {
	case token == "":
	case route.User != nil: // the client sends a proxy's user and password as Authorization
		header.Set("Longshore-Token", token)
	default: // services of earlier releases read only this header
		header.Set("Authorization", "Bearer "+token)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, route.String(), nil)
	if err != nil {
		return nil, err
	}
	request.Header, request.Close = header, true
	// Do not follow redirects, which could send the token to another port.
	client := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	response, err := client.Do(request)
	if err != nil {
		return nil, fmt.Errorf("%w; check that the service is running with --admin", cmp.Or(errors.Unwrap(err), err))
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxStatusBytes))
	if err != nil {
		return nil, err
	}
	var answer struct {
		Error string `json:"error"`
	}
	switch err := json.Unmarshal(body, &answer); {
	case answer.Error != "":
		return nil, errors.New(escapeStatusText(answer.Error))
	case response.StatusCode == http.StatusUnauthorized:
		return nil, errors.New("a proxy refused the login (HTTP 401); use an address such as https://USER:PASSWORD@HOST")
	case err != nil || json.Unmarshal(body, result) != nil || !isComplete():
		return nil, fmt.Errorf("the response (HTTP %d) is not from longshore; use the address passed to --admin", response.StatusCode)
	}
	return body, nil
}

// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/longshore-go/longshore/internal/app/serve"
	"github.com/longshore-go/longshore/internal/app/storage"
)

const adminAccessHelp = `ADDRESS is the service's --admin host:port, its URL, or the console link that it
printed. The default is $` + adminVariable + `. The token is read from the link, or from
` + serve.TokenVariable + ` or ` + serve.ReadTokenVariable + `.`

// tokenFragment precedes the token in a console link.
const tokenFragment = "#token="

// adminClient calls the admin server of a running service.
type adminClient struct {
	base  *url.URL
	token string // the admin token; may be empty
}

// newAdminClient returns a client for a host:port or console link. A link's token overrides the environment.
func (a *App) newAdminClient(address string) (adminClient, error) {
	base, token, err := parseAdminAddress(address)
	full, readOnly := serve.Tokens(a.Lookup)
	return adminClient{base, cmp.Or(token, full, readOnly)}, err
}

// parseAdminAddress splits a host:port or a console link into a base URL and a token.
// Its error does not quote the address, which may hold the token.
func parseAdminAddress(address string) (base *url.URL, token string, err error) {
	address, token, _ = strings.Cut(address, tokenFragment)
	if !strings.Contains(address, "://") && strings.Contains(address, ":") {
		address = "http://" + address
	}
	base, err = url.Parse(address)
	if err != nil || base.Host == "" || base.Scheme != "http" && base.Scheme != "https" {
		return nil, "", errors.New("invalid ADDRESS: use the value of --admin, such as 127.0.0.1:9090, or the console link")
	}
	return base, token, nil
}

func hasHTTPScheme(arg string) bool {
	scheme, _, found := strings.Cut(strings.ToLower(arg), "://")
	return found && (scheme == "http" || scheme == "https")
}

// isAdminAddress reports whether arg is an ADDRESS rather than a JOURNAL, for a command that takes either.
func isAdminAddress(arg string) bool {
	if hasHTTPScheme(arg) {
		return true
	}
	if c, _ := storage.Parse(arg, ""); c.Postgres != "" || isFile(arg) {
		return false
	}
	base, _, err := parseAdminAddress(arg)
	if err != nil || base.Port() == "" {
		return false
	}
	// user:password@host/path is a database URL without its scheme. Its password must not be sent over HTTP.
	return base.User == nil || strings.Trim(base.Path, "/") == ""
}

// resemblesAdminAddress reports whether arg looks like an ADDRESS rather than a name or a search term.
// A plain host:port does not count, because keys such as user:42 have that form too.
func resemblesAdminAddress(arg string) bool {
	if hasHTTPScheme(arg) || strings.Contains(arg, tokenFragment) {
		return true
	}
	base, _, err := parseAdminAddress(arg)
	if err != nil || base.Port() == "" {
		return false
	}
	_, err = netip.ParseAddr(base.Hostname())
	return err == nil || base.Hostname() == "localhost" || base.Hostname() == ""
}

func addAdminTimeoutFlag(cmd *cobra.Command, into *time.Duration) {
	durationFlag(cmd, into, "timeout", 10*time.Second, "how long to wait for the answer")
}

func checkAdminTimeout(timeout time.Duration) error {
	if timeout <= 0 {
		return fmt.Errorf("--timeout cannot be %v: use a positive duration", timeout)
	}
	return nil
}

// get requests a route, decodes the response into result, and returns the raw JSON. It then calls
// isComplete to check that the response came from longshore and not from some other server.
func (c adminClient) get(ctx context.Context, path, query string, result any, isComplete func() bool) (json.RawMessage, error) {
	route := c.base.JoinPath(path)
	route.RawQuery = cmp.Or(query, route.RawQuery)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, route.String(), nil)
	if err != nil {
		return nil, err
	}
	return c.send(request, result, isComplete)
}

// post is like get, for a route that takes a JSON body.
func (c adminClient) post(ctx context.Context, path string, body, result any, isComplete func() bool) error {
	encoded, err := json.Marshal(body)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.base.JoinPath(path).String(), bytes.NewReader(encoded))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	_, err = c.send(request, result, isComplete)
	return err
}

func (c adminClient) send(request *http.Request, result any, isComplete func() bool) (json.RawMessage, error) {
	switch {
	case c.token == "":
	case c.base.User != nil: // the client sends a proxy's user and password as Authorization
		request.Header.Set("Longshore-Token", c.token)
	default:
		request.Header.Set("Authorization", "Bearer "+c.token)
	}
	request.Close = true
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
	case answer.Error != "" && c.token == "" && response.StatusCode == http.StatusUnauthorized:
		return nil, errors.New("the admin token is missing: pass the console link, or set " + serve.TokenVariable)
	case answer.Error != "":
		return nil, errors.New(escapeStatusText(answer.Error))
	case response.StatusCode == http.StatusUnauthorized:
		return nil, errors.New("a proxy refused the login (HTTP 401); use an address such as https://USER:PASSWORD@HOST")
	case err != nil || json.Unmarshal(body, result) != nil || !isComplete():
		return nil, fmt.Errorf("the response (HTTP %d) is not from longshore; use the address passed to --admin", response.StatusCode)
	}
	return body, nil
}

// SPDX-License-Identifier: Apache-2.0

package nats

import (
	"net/url"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/plugins/nats/settings"
)

// serverList is a parsed url setting.
type serverList []*url.URL

// parseServers parses a url setting. Its errors never quote the value, which may hold a password.
func parseServers(list settings.URL) (serverList, error) {
	texts := strings.Split(string(list), ",")
	// A later server with a login but no scheme could also be the rest of a password. Dialing the
	// text before the comma would then reveal the start of that password.
	if slices.ContainsFunc(texts[1:], func(text string) bool { return strings.Contains(text, "@") && !hasScheme(text) }) {
		return nil, invalid("url", "may have a comma in its login", "write that comma as %2C, and start each server that has a login with nats:// or tls://")
	}
	var servers serverList
	for _, text := range texts {
		text = strings.TrimSpace(text)
		if !hasScheme(text) {
			text = "nats://" + text
		}
		server, err := parseServer(text)
		if err != nil {
			return nil, err
		}
		servers = append(servers, server)
	}
	return servers, nil
}

func hasScheme(text string) bool { return strings.Contains(text, "://") }

// parseServer parses one URL. Its login ends at the last @, so it may contain / ? # and @.
func parseServer(text string) (*url.URL, error) {
	scheme, rest, _ := strings.Cut(text, "://")
	at := strings.LastIndexByte(rest, '@')
	u, err := url.Parse(scheme + "://" + rest[at+1:])
	if err != nil || u.Scheme != "nats" && u.Scheme != "tls" || u.Hostname() == "" || len(u.Path) > 1 || u.RawQuery+u.Fragment != "" {
		return nil, invalid("url", "is not a list of NATS servers", "write host:4222, nats://host:4222 or tls://host:4222, with commas between servers")
	}
	if at >= 0 {
		u.User, err = parseLogin(rest[:at])
	}
	return u, err
}

// parseLogin parses user:password or a token.
func parseLogin(text string) (*url.Userinfo, error) {
	user, password, hasPassword := strings.Cut(text, ":")
	user, userErr := url.PathUnescape(user)
	password, passwordErr := url.PathUnescape(password)
	switch {
	case userErr != nil || passwordErr != nil:
		return nil, invalid("url", "has a % in its login that starts no escape", "write it as %25, or use the password or token setting")
	case hasPassword:
		return url.UserPassword(user, password), nil
	}
	return url.User(user), nil
}

// forClient formats the list for nats.Connect, which splits its argument at every comma.
func (l serverList) forClient() string {
	texts := make([]string, len(l))
	for i, server := range l {
		texts[i] = strings.ReplaceAll(server.String(), ",", "%2C")
	}
	return strings.Join(texts, ",")
}

func (l serverList) hasLogin() bool {
	return slices.ContainsFunc(l, func(server *url.URL) bool { return server.User != nil })
}

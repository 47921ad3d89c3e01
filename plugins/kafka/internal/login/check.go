// SPDX-License-Identifier: Apache-2.0

package login

import (
	"net/url"
	"strings"

	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

// The values of the sasl setting.
const (
	namePlain    = "plain"
	nameSCRAM256 = "scram-sha-256"
	nameSCRAM512 = "scram-sha-512"
	nameOAuth    = "oauthbearer"
	nameIAM      = "aws-msk-iam" // the host also checks for this name, and then passes its AWS variables to the plugin
)

// mechanismName returns the sasl setting in its standard spelling. Kafka's own configuration files
// write the names like AWS_MSK_IAM.
func mechanismName(s *settings.Settings) string {
	return strings.ReplaceAll(strings.ToLower(s.SASL), "_", "-")
}

// NeedsTLS reports whether the login works only over TLS.
func NeedsTLS(s *settings.Settings) bool { return mechanismName(s) == nameIAM }

// Check returns a fault if the login settings are incomplete or contradict each other. iam may be
// nil.
func Check(s *settings.Settings, iam IAMSource) error {
	switch mechanismName(s) {
	case nameOAuth:
		return checkOAuth(s)
	case nameIAM:
		return checkIAM(s, iam)
	case "", namePlain, nameSCRAM256, nameSCRAM512:
		if err := checkNoOAuth(s); err != nil {
			return err
		}
		return checkPassword(s)
	}
	return invalid("sasl", "is not a supported mechanism", "use plain, scram-sha-256, scram-sha-512, oauthbearer or aws-msk-iam")
}

func hasPassword(s *settings.Settings) bool { return s.Password.Reveal() != "" || s.PasswordFile != "" }

func checkPassword(s *settings.Settings) error {
	switch {
	case s.Password.Reveal() != "" && s.PasswordFile != "":
		return invalid("password_file", "conflicts with password", "set only one of them")
	case s.Username == "" && (hasPassword(s) || s.SASL != ""):
		return invalid("username", "is required for a login", "set it, or remove sasl and the password")
	case s.Username != "" && !hasPassword(s):
		return invalid("password", "is required with username", "set password or password_file")
	case s.Username != "" && s.SASL == "":
		return invalid("sasl", "is required with username", "set it to plain, scram-sha-256 or scram-sha-512")
	}
	return nil
}

func checkNoOAuth(s *settings.Settings) error {
	if s.TokenFile != "" || s.OAuth2 != nil || s.SASLExtensions != "" {
		return invalid("sasl", "is not oauthbearer", "set it to oauthbearer, or remove token_file, oauth2 and sasl_extensions")
	}
	return nil
}

func checkOAuth(s *settings.Settings) error {
	switch _, err := parseExtensions(s.SASLExtensions); {
	case err != nil:
		return err
	case s.Username != "" || hasPassword(s):
		return invalid("sasl", "logs in with a token", "remove username and the password; client credentials go in oauth2")
	case s.TokenFile == "" && s.OAuth2 == nil:
		return invalid("oauth2", "is required with oauthbearer", "set oauth2 or token_file")
	case s.TokenFile != "" && s.OAuth2 != nil:
		return invalid("token_file", "conflicts with oauth2", "set only one of them")
	case s.OAuth2 != nil:
		return checkTokenEndpoint(s.OAuth2)
	}
	return nil
}

// checkTokenEndpoint does not quote the URL, which could hold a secret.
func checkTokenEndpoint(o *settings.OAuth2) error {
	hasSecret := o.ClientSecret.Reveal() != "" || o.ClientSecretFile != ""
	switch u, err := url.Parse(o.TokenURL); {
	case err != nil, u.Scheme != "https" && u.Scheme != "http", u.Host == "":
		return invalid("oauth2.token_url", "is not an HTTP URL", "write it like https://login.example.com/oauth2/token")
	case u.User != nil:
		return invalid("oauth2.token_url", "contains a login", "move it to client_id and client_secret")
	case !hasSecret && o.ClientAssertionFile == "":
		return invalid("oauth2.client_secret", "is required", "set client_secret, client_secret_file or client_assertion_file")
	case hasSecret && o.ClientAssertionFile != "":
		return invalid("oauth2.client_assertion_file", "conflicts with the client secret", "set only one of them")
	case o.ClientSecret.Reveal() != "" && o.ClientSecretFile != "":
		return invalid("oauth2.client_secret_file", "conflicts with client_secret", "set only one of them")
	}
	return nil
}

func checkIAM(s *settings.Settings, iam IAMSource) error {
	switch {
	case iam == nil:
		return invalid("sasl", "needs the AWS SDK, which this program does not link", "use mskiam.New instead of kafka.New, or run the transport as a plugin")
	case s.Username != "" || hasPassword(s):
		return invalid("sasl", "takes its credentials from the AWS SDK", "remove username and the password")
	}
	return checkNoOAuth(s)
}

// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"cmp"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/longshore-go/longshore/pluginapi/credential"
	"github.com/longshore-go/longshore/plugins/kafka/internal/login"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

// brokerList is the parsed brokers setting.
type brokerList struct {
	addresses []string
	protocol  string // the protocol prefix of the addresses, such as SASL_SSL; empty if they have none
}

// parseBrokers parses the brokers setting. Its error does not quote the value, which could hold a
// password.
func parseBrokers(text string) (brokerList, error) {
	var list brokerList
	for i, entry := range strings.Split(text, ",") {
		protocol, address := cutProtocol(strings.TrimSpace(entry))
		host, port, _ := net.SplitHostPort(address)
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || host == "" || strings.ContainsAny(host, "@/ ") {
			return list, invalid("brokers", fmt.Sprintf("entry %d is not host:port", i+1),
				"use addresses such as a:9092,b:9092, without a login; they may start with PLAINTEXT://, SSL://, SASL_PLAINTEXT:// or SASL_SSL://")
		}
		list.protocol = cmp.Or(list.protocol, protocol)
		if protocol != "" && protocol != list.protocol {
			return list, invalid("brokers", "mixes "+list.protocol+":// and "+protocol+"://", "list the addresses of only one listener")
		}
		list.addresses = append(list.addresses, address)
	}
	return list, nil
}

// cutProtocol splits off one of Kafka's security protocols, if entry starts with one.
func cutProtocol(entry string) (protocol, address string) {
	protocol, address, _ = strings.Cut(entry, "://")
	protocol = strings.ToUpper(protocol)
	switch protocol {
	case "PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL":
		return protocol, address
	}
	return "", entry
}

// encrypts reports whether any setting asks for TLS.
func (l brokerList) encrypts(s *settings.Settings) bool {
	return strings.HasSuffix(l.protocol, "SSL") || s.UseTLS || s.TLS != credential.TLS{} || login.NeedsTLS(s)
}

// checkProtocol returns a fault if the other settings contradict the list's protocol.
func (l brokerList) checkProtocol(s *settings.Settings) error {
	switch {
	case strings.HasSuffix(l.protocol, "PLAINTEXT") && l.encrypts(s):
		return invalid("brokers", "has "+l.protocol+"://, but other settings ask for TLS", "use the brokers' TLS addresses, or remove those settings")
	case strings.HasPrefix(l.protocol, "SASL_") && s.SASL == "":
		return invalid("sasl", "is required with "+l.protocol+"://", "set it to the brokers' login mechanism")
	}
	return nil
}

// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"

	"github.com/longshore-go/longshore/internal/testkit/testplugin/control"
)

// listenRaw returns a listener and its handshake line. If outside is set, the host must refuse the address.
// The line repeats the host's own certificate, so the host can dial, but TLS never succeeds.
func listenRaw(outside bool) (lis net.Listener, line string, err error) {
	certificate, _ := pem.Decode([]byte(os.Getenv("PLUGIN_CLIENT_CERT")))
	if certificate == nil {
		return nil, "", errors.New("the host sent no certificate")
	}
	if lis, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
		return nil, "", err
	}
	address := lis.Addr().String()
	if outside {
		address = strings.Replace(address, "127.0.0.1", "0.0.0.0", 1)
	}
	return lis, fmt.Sprintf("1|1|tcp|%s|grpc|%s\n", address, base64.RawStdEncoding.EncodeToString(certificate.Bytes)), nil
}

// sleeper returns a command that runs until it is killed.
func sleeper(bool) *exec.Cmd {
	c := exec.Command(os.Args[0])
	c.Env = []string{control.EnvMode + "=silent"}
	return c
}

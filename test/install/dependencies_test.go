// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package install

import (
	"regexp"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/plugin/process"
)

// otherBrokers matches the modules of all brokers but Kafka, and the Kubernetes client
// that comes with Pulsar's.
var otherBrokers = regexp.MustCompile(`(?i)pulsar|k8s\.io|mqtt|paho|nats-io|rabbitmq|amqp|zeromq|redis|service/s[qn]s`)

// go mod tidy follows the tests of every package that a program imports, directly or not.
// This service imports every public package, except the other transports themselves.
func TestKafkaServiceDependsOnNoOtherBroker(t *testing.T) {
	t.Parallel()
	u := newUser(t)
	u.sh(`mkdir shop; echo 'package main' > shop/main.go
		(cd "$SRC"; go list -f '{{if .GoFiles}}import _ "{{.ImportPath}}"{{end}}' ./core/... ./host/... ./pluginapi/... ./plugins/kafka ./plugins/*/settings) > imports
		grep -v /internal imports >> shop/main.go
		echo 'func main() {}' >> shop/main.go`)
	u.sh("cat shop/main.go", "host/service", "host/hosttest", "plugins/pulsar/settings")
	u.sh(`cd shop; module=` + process.Module + `
		go mod init example.com/shop
		go mod edit -require "$module@v0.0.0" -replace "$module=$SRC"
		go mod edit -tool "$module/plugins/kafka/longshore-transport-kafka"
		go mod tidy
		go build . tool`)

	modules := u.sh("cut -d ' ' -f 1 shop/go.sum | uniq", "github.com/twmb/franz-go")
	for _, module := range strings.Fields(modules) {
		if otherBrokers.MatchString(module) {
			why := u.sh("cd shop; go mod why -m " + module)
			t.Errorf("go.sum lists %s; move the test that imports it to test/inprocess:\n%s", module, why)
		}
	}
}

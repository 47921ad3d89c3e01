// SPDX-License-Identifier: Apache-2.0

// Command longshore-transport-sqs is the SQS transport as a plugin.
package main

import (
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/sqs"
)

func main() { pluginapi.Serve(sqs.New()) }

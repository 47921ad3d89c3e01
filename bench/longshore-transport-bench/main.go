// SPDX-License-Identifier: Apache-2.0

// Command longshore-transport-bench serves the synthetic transport as a plugin.
package main

import (
	"github.com/longshore-go/longshore/bench/source"
	"github.com/longshore-go/longshore/pluginapi"
)

func main() { pluginapi.Serve(source.Transport{}) }

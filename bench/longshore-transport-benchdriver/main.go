// SPDX-License-Identifier: Apache-2.0

// Command longshore-transport-benchdriver serves the synthetic transport through package driver.
package main

import (
	"github.com/longshore-go/longshore/bench/source"
	"github.com/longshore-go/longshore/pluginapi"
)

func main() { pluginapi.Serve(source.Driver.Transport()) }

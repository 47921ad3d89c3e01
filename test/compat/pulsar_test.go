// SPDX-License-Identifier: Apache-2.0

//go:build integration

package compat_test

func init() { transports = append(transports, "pulsar") }

// SPDX-License-Identifier: Apache-2.0

//go:build !race

package simulation

// quickSeeds is the default number of seeds.
const quickSeeds = 400

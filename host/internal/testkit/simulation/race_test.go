// SPDX-License-Identifier: Apache-2.0

//go:build race

package simulation

// quickSeeds is lower under the race detector, which makes a seed several times slower.
const quickSeeds = 40

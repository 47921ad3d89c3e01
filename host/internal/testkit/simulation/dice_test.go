// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"math"
	"time"
)

// dice is a deterministic random value, derived from the seed and a path of names and numbers.
type dice uint64

// of derives an independent random value for the given name.
func (d dice) of(name string) dice {
	const prime = 0x100000001b3
	for i := range len(name) {
		d = (d ^ dice(name[i])) * prime
	}
	return d.at(len(name))
}

// at derives an independent random value for the given number. It mixes the bits as SplitMix64 does.
func (d dice) at(n int) dice {
	d += 0x9e3779b97f4a7c15 * dice(n+1)
	d = (d ^ d>>30) * 0xbf58476d1ce4e5b9
	d = (d ^ d>>27) * 0x94d049bb133111eb
	return d ^ d>>31
}

// fraction returns a number from 0 up to, but not including, 1.
func (d dice) fraction() float64 { return float64(d>>11) / (1 << 53) }

func (d dice) chance(p float64) bool { return d.fraction() < p }

// between returns a number from low to high, including both.
func (d dice) between(low, high int) int { return low + int(d.fraction()*float64(high-low+1)) }

// duration returns a time from low to high. Each order of magnitude is equally likely.
func (d dice) duration(low, high time.Duration) time.Duration {
	return time.Duration(float64(low) * math.Pow(float64(high)/float64(low), d.fraction()))
}

// pick returns one of the choices. Repeat a choice to make it more likely.
func pick[T any](d dice, choices ...T) T { return choices[d.between(0, len(choices)-1)] }

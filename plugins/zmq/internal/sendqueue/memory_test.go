// SPDX-License-Identifier: Apache-2.0

package sendqueue

import "testing"

func TestSizeClasses(t *testing.T) {
	last := 0
	for size := 1; size <= 1<<maxClassBits; size += 1 + size/1000 {
		class, holds := classOf(size)
		again, same := classOf(holds)
		if class < last || class >= numClasses || holds < size || again != class || same != holds {
			t.Fatalf("%d bytes: class %d of %d bytes, after %d; that size has class %d of %d", size, class, holds, last, again, same)
		}
		if size > 1<<minClassBits && holds > size+size/8 {
			t.Errorf("%d bytes take %d", size, holds)
		}
		last = class
	}
	if class, holds := classOf(1<<maxClassBits + 1); class >= 0 || holds != 1<<maxClassBits+1 {
		t.Errorf("above the largest size: class %d of %d bytes", class, holds)
	}
	if class, _ := classOf(1 << maxClassBits); class != numClasses-1 {
		t.Errorf("the largest size has class %d of %d", class, numClasses)
	}
}

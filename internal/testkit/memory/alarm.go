// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"container/heap"
	"time"
)

// alarm is a scheduled callback. Alarms with the same time fire in order of creation.
// That keeps tests deterministic in a synctest bubble, where such ties are common.
type alarm struct {
	b         *Broker
	at        time.Time
	seq       uint64
	fire      func()
	heapIndex int // the alarm's index in the heap, or -1
}

// after schedules a callback to run in d. The callback runs with b.mu held, and the broker
// then dispatches ready messages. The caller holds b.mu.
func (b *Broker) after(d time.Duration, fire func()) *alarm {
	b.alarmsCreated++
	a := &alarm{b: b, at: time.Now().Add(d), seq: b.alarmsCreated, fire: fire}
	heap.Push(&b.alarms, a)
	if a.heapIndex == 0 {
		b.resetTimer()
	}
	return a
}

// Stop cancels the alarm. The caller holds the broker's lock.
func (a *alarm) Stop() {
	if a.heapIndex >= 0 {
		heap.Remove(&a.b.alarms, a.heapIndex)
	}
}

func (b *Broker) resetTimer() {
	if b.timer != nil {
		b.timer.Stop()
	}
	if len(b.alarms) > 0 {
		b.timer = time.AfterFunc(time.Until(b.alarms[0].at), b.fireDueAlarms)
	}
}

func (b *Broker) fireDueAlarms() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return
	}
	for now := time.Now(); len(b.alarms) > 0 && !b.alarms[0].at.After(now); {
		heap.Pop(&b.alarms).(*alarm).fire()
	}
	b.resetTimer()
	b.dispatch()
}

type alarmHeap []*alarm

func (h alarmHeap) Len() int { return len(h) }

func (h alarmHeap) Less(i, j int) bool {
	if c := h[i].at.Compare(h[j].at); c != 0 {
		return c < 0
	}
	return h[i].seq < h[j].seq
}

func (h alarmHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].heapIndex, h[j].heapIndex = i, j
}

func (h *alarmHeap) Push(x any) {
	a := x.(*alarm)
	a.heapIndex = len(*h)
	*h = append(*h, a)
}

func (h *alarmHeap) Pop() any {
	old := *h
	a := old[len(old)-1]
	a.heapIndex = -1
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	return a
}

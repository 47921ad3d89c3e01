// SPDX-License-Identifier: Apache-2.0

package clock

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestAlarmsFireInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New()
		defer c.Close()
		start := time.Now()
		var rang []string
		alarms := make(map[string]*Alarm)
		for _, name := range []string{"a", "b", "c", "d"} {
			alarms[name] = &Alarm{Fire: func() { rang = append(rang, fmt.Sprint(name, " ", time.Since(start))) }}
		}
		c.Set(alarms["a"], start.Add(3*time.Second))
		c.Set(alarms["b"], start.Add(time.Second))
		c.Set(alarms["c"], start.Add(2*time.Second))
		c.Set(alarms["d"], start.Add(-time.Second))
		c.Unset(alarms["c"])
		c.Unset(alarms["c"])
		c.Set(alarms["b"], start.Add(4*time.Second)) // rescheduled
		time.Sleep(time.Minute)
		synctest.Wait()
		c.Set(alarms["a"], time.Now().Add(time.Second))
		time.Sleep(time.Minute)
		synctest.Wait()
		if diff := cmp.Diff([]string{"d 0s", "a 3s", "b 4s", "a 1m1s"}, rang); diff != "" {
			t.Error(diff)
		}
	})
}

// An alarm can set itself again from Fire. No alarm fires after Close.
func TestAlarmCanSetItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New()
		n := 0
		var a Alarm
		a.Fire = func() {
			n++
			c.Set(&a, time.Now().Add(time.Second))
		}
		c.Set(&a, time.Now().Add(time.Second))
		time.Sleep(10500 * time.Millisecond)
		c.Close()
		c.Close()
		time.Sleep(time.Minute)
		if n != 10 {
			t.Errorf("fired %d times, want 10", n)
		}
	})
}

// SPDX-License-Identifier: Apache-2.0

//go:build unix

package childproc

import (
	"bytes"
	"errors"
	"os"
	"strconv"
	"syscall"
)

// Alive reports whether a process is running. A zombie is not.
func Alive(pid int) bool {
	if _, state, ok := procStat(pid); ok {
		return state != 'Z' && state != 'X'
	}
	return !errors.Is(syscall.Kill(pid, 0), syscall.ESRCH)
}

// childrenByParent lists the running processes under their parents' ids.
func childrenByParent() map[int][]int {
	children := map[int][]int{}
	entries, _ := os.ReadDir("/proc") // empty on systems without /proc
	for _, e := range entries {
		if child, err := strconv.Atoi(e.Name()); err == nil {
			if parent, _, ok := procStat(child); ok {
				children[parent] = append(children[parent], child)
			}
		}
	}
	return children
}

// procStat returns the parent and the state of a process (proc(5), stat).
func procStat(pid int) (parent int, state byte, ok bool) {
	text, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	if err != nil {
		return 0, 0, false
	}
	// Skip the command name, which is in parentheses and may contain any character.
	fields := bytes.Fields(text[bytes.LastIndexByte(text, ')')+1:])
	if len(fields) < 2 {
		return 0, 0, false
	}
	parent, err = strconv.Atoi(string(fields[1]))
	return parent, fields[0][0], err == nil
}

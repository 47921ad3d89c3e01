// SPDX-License-Identifier: Apache-2.0

package process

import (
	"os"
	"syscall"
)

const (
	// badArchitecture is the error for a binary of another architecture.
	badArchitecture = syscall.ENOEXEC
	// notAProgram describes a file of no executable format.
	notAProgram = "not a Windows program"
	// HomeVariable names the directory from which userDataDir derives its result.
	HomeVariable = "LOCALAPPDATA"
)

func userDataDir(localAppData string) string { return localAppData }

// checkPermission finds no problem, because a file's mode says nothing about executing it.
func checkPermission(string, os.FileMode) *startProblem { return nil }

func isNoexecMount(string) bool { return false }

// systemEnv returns the variables that programs need only on this system.
func systemEnv() []string {
	return []string{"SystemRoot", "TEMP", "TMP", "USERPROFILE", "APPDATA", "PATHEXT"}
}

// ownExecutable returns the path from which the running program was started.
func ownExecutable() (string, error) { return os.Executable() }

// showName does nothing, because Windows always shows the name of a process's file.
func showName(string) {}

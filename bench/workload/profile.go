// SPDX-License-Identifier: Apache-2.0

package workload

import (
	"log"
	"os"
	"runtime/pprof"
)

// Profile starts a CPU profile if LONGSHORE_BENCH_PROFILE is the absolute path of a file to write.
// The returned function completes the file. An error ends the program.
func Profile() (stop func()) {
	path := os.Getenv("LONGSHORE_BENCH_PROFILE")
	if path == "" {
		return func() {}
	}
	file, err := os.Create(path)
	if err == nil {
		err = pprof.StartCPUProfile(file)
	}
	if err != nil {
		log.Fatal("start the CPU profile: ", err)
	}
	return func() {
		pprof.StopCPUProfile()
		if err := file.Close(); err != nil {
			log.Fatal("write the CPU profile: ", err)
		}
	}
}

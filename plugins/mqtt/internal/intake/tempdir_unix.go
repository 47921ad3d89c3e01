// SPDX-License-Identifier: Apache-2.0

//go:build unix

package intake

// tempDirVariable names the environment variable that os.TempDir reads.
const tempDirVariable = "TMPDIR"

// SPDX-License-Identifier: Apache-2.0

package intake

// tempDirVariable names the environment variable that os.TempDir reads first.
const tempDirVariable = "TMP"

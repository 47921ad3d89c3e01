// SPDX-License-Identifier: Apache-2.0

package pluginapi

// Confirmed returns the receipt for a successful publish. The message must be as safe
// as the destination declares in core.Publishing.Confirms.
func Confirmed() Receipt { return Receipt{Status: ReceiptConfirmed} }

// Refused returns the receipt for a message that was not sent. See [Receipt] for how
// the host treats each kind of fault.
func Refused(why *Fault) Receipt { return Receipt{Status: ReceiptRefused, Fault: why} }

// Unknown returns the receipt for a message that may or may not have been sent. The
// host may send it again.
func Unknown(why *Fault) Receipt { return Receipt{Status: ReceiptUnknown, Fault: why} }

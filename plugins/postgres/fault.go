// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"crypto/x509"
	"errors"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/client/pgclient"
)

var (
	errReadOnly      = errors.New("the server is read-only: connect to the primary, or check default_transaction_read_only")
	errUnconfirmed   = errors.New("the primary has committed, but no standby has confirmed it: check the synchronous standby")
	errServerChanged = errors.New("PostgreSQL has restarted or failed over")
)

// faultBySQLState lists the errors that leave the connection usable, or that reconnecting would not fix.
// Each key is an SQLSTATE code or its two-character class. Each Message is the suggested fix.
var faultBySQLState = map[string]core.Fault{
	"28":    {Code: core.FaultDenied, Message: "check the user name, the password and the server's pg_hba.conf"},
	"3D000": {Code: core.FaultNotFound, Message: "create the database, or correct its name"},
	"42501": {Code: core.FaultDenied, Message: "grant the privileges in docs/reference/transports/postgres.md"},
	"42703": {Code: core.FaultInvalid, Message: "give the queue a schema of its own"},
	"42704": {Code: core.FaultInvalid, Message: "remove that parameter from the URL"},
	"22P05": {Code: core.FaultInvalid, Message: "use a name that the database's encoding can store"},
	"40":    {Code: core.FaultConflict, Transient: true, Message: "it will be repeated"},
	"53":    {Code: core.FaultExhausted, Transient: true, Message: "check the server's disk, memory and max_connections"},
	"55P03": {Code: core.FaultConflict, Transient: true, Message: "end the transaction that holds a lock in the schema longshore_queue"},
	"57014": {Code: core.FaultUnavailable, Transient: true, Message: "check the server's load and the role's statement_timeout"},
	"P0002": {Code: core.FaultNotFound, Transient: true, Message: "stop its replicas first, or they create it again"},
}

// convert turns err into a fault if the call certainly had no effect. Other errors make the driver reconnect.
func (db *database) convert(err error) error {
	if err == nil {
		return nil
	}
	shown := pgclient.HidePassword(db.url.Reveal(), err)
	if errors.As(shown, new(*pgclient.ParseError)) {
		return invalidURL(shown)
	}
	text := pgclient.OneLine(&db.pool.Config().ConnConfig.Config, shown).Error()
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		for _, key := range []string{e.Code, e.Code[:min(2, len(e.Code))]} {
			if fault, known := faultBySQLState[key]; known {
				fault.Message = text + ": " + db.inSchema(fault.Message)
				return &fault
			}
		}
	} else if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		text += ": correct this machine's clock, or renew the server's certificate"
	} else if errors.As(err, new(*pgconn.ConnectError)) && !errors.Is(err, errReadOnly) {
		text += ": check that PostgreSQL is running, and the URL's host, port and sslmode"
	} else if pgconn.Timeout(err) {
		text = "PostgreSQL did not answer in time: " + text
	}
	return errors.New(text)
}

func hasCode(err error, code core.FaultCode) bool {
	f, ok := errors.AsType[*core.Fault](err)
	return ok && f.Code == code
}

// invalidURL converts an error about an invalid connection string to a fault. It returns other errors unchanged.
func invalidURL(err error) error {
	if e, ok := errors.AsType[*pgclient.ParseError](err); ok {
		return invalid("url", "is not a valid connection string: "+e.Problem, e.Fix)
	}
	return err
}

// invalid returns the fault for a wrong setting, option or name.
func invalid(path, message, fix string) error {
	return &core.Fault{Code: core.FaultInvalid, Message: Name, Diagnostics: []core.Diagnostic{{Path: path, Message: message, Fix: fix}}}
}

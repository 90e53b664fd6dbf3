/** Interprets the errors of PostgreSQL and its driver, and says what to do about them. */
import { messageOf } from '@conclave/core/internal'
import { StorageFullError } from '@conclave/storage'
import type { PostgresTable } from '../url/postgres-options.ts'
import { failure } from '../sdk/failure.ts'
import { sqlName } from './postgres-statements.ts'

/** The source of the password has failed. The message has its own advice. */
export class NoPassword extends Error {}

/** Returns the SQLSTATE, or the code of Node's error, or an empty string. */
export function codeOf(error: unknown): string {
  return (error as Partial<NodeJS.ErrnoException> | undefined)?.code ?? ''
}

export function isMissingTable(error: unknown): boolean {
  return ['42P01', '3F000'].includes(codeOf(error))
}

export function isRefusedLogin(error: unknown): boolean {
  return codeOf(error).startsWith('28') || /password|authentication failed/.test(messageOf(error))
}

export function isReadOnly(error: unknown): boolean {
  return codeOf(error) === '25006'
}

/** Returns true if another replica has created the schema or the table at the same time. */
export function isLostCreation(error: unknown): boolean {
  return ['23505', '42P06', '42P07', '42710'].includes(codeOf(error))
}

/** Returns true if a concurrent write has failed the statement, because the database's default isolation is stricter than usual. */
export function isSerializationFailure(error: unknown): boolean {
  return codeOf(error) === '40001'
}

/** Returns the error to report. `isCreating` if the statement was the one that creates the table. */
export function postgresFailure(error: unknown, place: PostgresTable, isCreating: boolean): Error {
  if (error instanceof NoPassword) return error
  const advice = adviceOnStatement(error, place, isCreating) ?? adviceOnConnection(error, place)
  const reported = failure(advice, error)
  return codeOf(error) === '53100' ? new StorageFullError(reported.message) : reported
}

/** Says how to create a table that these publications would include. */
export function adviceOnPublications(
  names: readonly string[],
  place: PostgresTable,
  creation: string,
): string {
  const { login, schema, table } = place
  const statement = creation.replace(/\s+/g, ' ')
  return `the table ${schema}.${table} was not created, because the publication ${names.join(', ')} would include it, and a subscriber that lacks it would stop applying all changes. Run this on every subscriber, and then in this database as ${sqlName(login.user)}: \`${statement}\``
}

function adviceOnStatement(
  error: unknown,
  { login, schema, table }: PostgresTable,
  isCreating: boolean,
): string | undefined {
  const [role, name] = [sqlName(login.user), `${schema}.${table}`]
  // A schema may have the name of a keyword, such as `user`.
  const sqlSchema = sqlName(schema)
  switch (codeOf(error)) {
    case '42501':
      if (/permission denied to set/.test(messageOf(error)))
        return 'the user may not choose this role or parameter: check the setting options in the URL, and PGOPTIONS'
      if ((error as { readonly severity?: string }).severity === 'FATAL')
        return `the user may not connect: run \`GRANT CONNECT ON DATABASE ${sqlName(login.database)} TO ${role}\``
      return isCreating
        ? `the user may not create the table ${name}: let the database's owner run \`CREATE SCHEMA IF NOT EXISTS ${sqlSchema}; GRANT USAGE, CREATE ON SCHEMA ${sqlSchema} TO ${role}\`, or name a schema that the user owns, with conclave.table=SCHEMA.${table}`
        : `access is denied: let the table's owner run \`GRANT USAGE ON SCHEMA ${sqlSchema} TO ${role}; GRANT SELECT, INSERT, UPDATE, DELETE ON ${sqlSchema}.${sqlName(table)} TO ${role}\`. A client needs only USAGE and SELECT`
    case '42703':
      return `the table ${name} is not Conclave's: name one that does not exist yet in conclave.table`
    case '25006':
      return 'the server is a standby, or read-only: use the URL of the primary'
    case 'UNREPLICATED':
      return 'the synchronous standby has not confirmed a commit: check the replication'
    case '53100':
      return "the server's disk is full: free some space"
    case '55P03':
    case '57014':
      return `the server has cancelled a statement: look for a lock on ${name}, and check statement_timeout and lock_timeout`
    default:
      return undefined
  }
}

function adviceOnConnection(error: unknown, { login }: PostgresTable): string {
  const [code, message] = [codeOf(error), messageOf(error)]
  // PgBouncer has one code for all of its errors.
  if (code === '3D000' || /no such database|database ".*" does not exist/.test(message))
    return `the database ${login.database} does not exist: create it, or correct its name`
  if (code === '53300' || /no more connections/.test(message))
    return 'the server has no free connection: raise its limit, or use a pooler. Each replica needs up to two'
  if (code === 'UNPROVEN')
    return 'the server has neither a trusted certificate nor a login by SCRAM, so it gets no password: name the file of its authority in sslrootcert, or accept any server with sslmode=no-verify'
  if (code === 'MISNAMED')
    return "the server has neither a certificate for this host nor a login by SCRAM, so it gets no password: use a host that the certificate has, or accept all of the authority's servers with sslmode=verify-ca&uselibpqcompat=true"
  if (code === 'UNENCRYPTED')
    return 'the server has neither TLS nor a login by SCRAM, so it gets no password: turn one of them on, or accept any server with sslmode=disable'
  if (isRefusedLogin(error))
    return "the login is refused: check the user, the password, sslmode and the server's pg_hba.conf"
  if (code === 'UNBOUND')
    return 'channel_binding=require needs a server with SCRAM over TLS, and a current pg: update it, or use sslmode=verify-full instead'
  if (/not support SSL/.test(message))
    return 'the server has no TLS, which the URL demands: turn it on there, or use sslmode=disable'
  if (/CERT|SIGNATURE/.test(code))
    return "the server's certificate is not trusted: name the file of its authority in sslrootcert, and use a host that the certificate has"
  if ((error as Partial<NodeJS.ErrnoException>).syscall === 'open')
    return 'a file for TLS cannot be read: check sslrootcert, sslcert and sslkey'
  return adviceOnOther(error)
}

/** Only an error that the server has sent has a severity. */
function adviceOnOther(error: unknown): string {
  const [code, { severity }] = [codeOf(error), error as { readonly severity?: string }]
  if (
    (severity === 'FATAL' && /^(22|42|55P)/.test(code)) ||
    /startup parameter/.test(messageOf(error))
  )
    return 'the server refuses a parameter of the connection: check the setting options in the URL, and PGOPTIONS'
  // The classes 08 and 57 report a lost connection, and a server that starts or stops.
  if (severity !== undefined && !/^(08|57)/.test(code))
    return `the server has answered with SQLSTATE ${code}: its log has the details`
  return 'the request has failed: check the host, the port, the network, and that the server runs'
}

/** The function in the option `databasePassword`. postgres-passwords.ts decides when to call it, and how long to wait. */
import { showType } from '@conclave/core/internal'

/** The connection that needs a password. */
export interface DatabaseLogin {
  /** The host of the URL that is being tried. */
  readonly host: string
  /** The port of that host. */
  readonly port: number
  /** The role that logs in. */
  readonly user: string
}

export type AskPassword = (login: DatabaseLogin) => unknown

/** Rejects if the function throws, or returns no password. */
export async function callForPassword(ask: AskPassword, login: DatabaseLogin): Promise<string> {
  const answer: unknown = await ask(login)
  const password = typeof answer === 'string' ? withoutLineEnd(answer) : ''
  if (password !== '') return password
  const found = typeof answer === 'string' ? 'an empty string' : showType(answer)
  throw new Error(`it has returned ${found}, but must return the password as a string`)
}

/** A file, and the output of a program, usually end with a line break. Spaces can belong to the password. */
export function withoutLineEnd(text: string): string {
  return text.replace(/[\r\n]+$/, '')
}

/** Refuses secrets and passwords that anybody can guess. No message shows a value. */
import { hash } from 'node:crypto'
import { CoordinationError } from '@conclave/core/internal'
import { warnOnce } from '../platform/warning.ts'
import { isMisread, savedText } from './saved-text.ts'

/** The same minimum as for the secret files of `conclave serve`. */
const minSecretLength = 16

/** The strings that JavaScript and other languages produce for a missing or unawaited value. */
const missingValues = [
  'undefined',
  'null',
  'None',
  'nil',
  'NaN',
  '[object Object]',
  '[object Promise]',
]

const placeholders = [
  // A variable that no shell or template has expanded.
  /^(\$\{.*\}|\$\(.*\)|\$[A-Z_][A-Z\d_]*|%\w+%|\$?\{\{.*\}\}|<.*>)$/s,
  // Text copied from an example, such as "changeme".
  /^((change|replace)[-_ ]?(me|it|this)\b.*|your[-_ ].*(secret|password).*|placeholder|todo|x{3,}|\*{3,}|\.{3}|…)$/i,
  // The command that makes a secret, in place of its output. Some env files keep a comment as part of the value.
  /openssl rand|^(…|\.{3})\s/,
]

/** Returns true for a blank value or a placeholder. Strips surrounding quotes, which some env files keep. */
function isPlaceholder(value: string): boolean {
  const text = value
    .trim()
    .replace(/^(["'])(.*)\1$/s, '$2')
    .trim()
  return text === '' || missingValues.includes(text) || placeholders.some((one) => one.test(text))
}

const placeholder = 'is blank, or a placeholder such as ${NAME} or undefined'

/** Returns why a secret can be guessed, or `undefined`. */
function flawOf(secret: Uint8Array): string | undefined {
  const text = savedText(secret)
  // Random bytes can begin and end like a placeholder.
  if (!isMisread(text) && isPlaceholder(text)) return placeholder
  const { length } = secret
  return length < minSecretLength
    ? `has ${String(length)} of at least ${String(minSecretLength)} bytes`
    : undefined
}

/** Throws `BAD_OPTION` unless one of the secrets is strong. A weak one may stand beside it, so that it can be rotated out. */
export function refuseWeakSecrets(secrets: readonly Uint8Array[], exposed: string): void {
  const flaws = secrets.map(flawOf)
  if (flaws.includes(undefined)) return
  throw new CoordinationError(
    'BAD_OPTION',
    `option secret ${[...new Set(flaws)].join(', or ')}, but other machines can reach ${exposed}, and whoever guesses it gets all data: give every peer the same output of \`openssl rand -hex 32\`. If peers already run with it, roll out secret: [old, next], and then only the next one`,
  )
}

/** Warns of whitespace around a secret. */
export function checkWhitespace(secret: Uint8Array): void {
  const text = savedText(secret)
  // Random bytes can begin or end with whitespace too, but are no text.
  if (text === text.trim() || !/^[ -~]+$/.test(text.trim()) || isPlaceholder(text)) return
  warnOnce(
    'CONCLAVE_BAD_OPTION',
    'option secret begins or ends with whitespace, such as the line break of a file. That is part of the secret, so a peer without it is refused. To remove it, restart one peer at a time with secret: [old, trimmed], then again with only the trimmed one',
    secret,
  )
}

function weakPassword(what: string, danger: string, remedy: string): CoordinationError {
  const message = `the password of ${what} ${placeholder}, ${danger}: use the output of \`openssl rand -hex 32\`${remedy}`
  return new CoordinationError('BAD_OPTION', message)
}

/** Throws `BAD_OPTION` if all passwords of a SASL user are placeholders. `hosts` is where other machines reach the port. */
export function refuseWeakUser(name: string, passwords: readonly string[], hosts: string): void {
  if (!passwords.every(isPlaceholder)) return
  const remedy = '. If clients already use it, list [old, next], and then only the next one'
  throw weakPassword(`the SASL user ${name}`, `but other machines can reach ${hosts}`, remedy)
}

/** Throws `BAD_OPTION` if `name:hash` is the digest of a well-known placeholder. `hosts` is as for `refuseWeakUser`. */
export function refuseWeakSuperDigest(digest: string, hosts: string): void {
  const [name = ''] = digest.split(':')
  const isGuessed = ['', 'changeme', ...missingValues].some(
    (password) => digest === `${name}:${hash('sha1', `${name}:${password}`, 'base64')}`,
  )
  if (!isGuessed) return
  throw weakPassword('zookeeper.superDigest', `but other machines can reach ${hosts}`, '')
}

/** Throws `BAD_OPTION` if a session has `digest` credentials, which are `user:password`, and all have placeholders. */
export function refuseWeakDigests(proofs: readonly Uint8Array[]): void {
  const passwords = proofs.map((proof) => savedText(proof).replace(/^[^:]*:/, ''))
  if (passwords.length === 0 || !passwords.every(isPlaceholder)) return
  const remedy =
    '. If ACLs already name it, pass both identities in auth until you have changed those'
  throw weakPassword('a digest identity', 'so its ACLs keep nobody out', remedy)
}

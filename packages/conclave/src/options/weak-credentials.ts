/**
 * Refuses a guessable secret, and warns of a guessable password, which may belong to a server that the user cannot change.
 * No message shows a value.
 */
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

/** Warns of a password that is a placeholder. `what` names it. */
export function checkPassword(password: string, what: string): void {
  if (!isPlaceholder(password)) return
  warnOnce(
    'CONCLAVE_WEAK_PASSWORD',
    `${what} ${placeholder}, which anybody can guess: set a long random password`,
    password,
  )
}

/** Warns of a placeholder password in `digest` credentials, which are `user:password`. */
export function checkDigestProof(proof: Uint8Array): void {
  const text = savedText(proof)
  checkPassword(text.slice(text.indexOf(':') + 1), 'the password of a digest identity')
}

/** Warns if `name:hash` is the digest of a well-known placeholder password. */
export function checkSuperDigest(digest: string): void {
  const [name = ''] = digest.split(':')
  const guessed = ['', 'changeme', ...missingValues].find(
    (password) => digest === `${name}:${hash('sha1', `${name}:${password}`, 'base64')}`,
  )
  if (guessed !== undefined) checkPassword(guessed, 'the password of zookeeper.superDigest')
}

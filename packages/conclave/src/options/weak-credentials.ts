/**
 * Warns of guessable secrets and passwords. They are not refused, because existing ensembles may use them, and changing
 * a secret takes a rolling restart. No warning shows a value.
 */
import { hash } from 'node:crypto'
import { warnOnce } from '../platform/warning.ts'
import { savedText } from './saved-text.ts'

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

/** Warns of a weak secret of the links. A short one only matters if other machines reach this peer. */
export function checkSecret(secret: Uint8Array, isExposed: boolean): void {
  // Random bytes can begin or end with whitespace too, but are no text.
  const text = savedText(secret)
  if (text !== text.trim() && /^[ -~]+$/.test(text.trim()) && !isPlaceholder(text)) {
    warnOnce(
      'CONCLAVE_BAD_OPTION',
      'option secret begins or ends with whitespace, such as the line break of a file. That is part of the secret, so a peer without it is refused. To remove it, restart one peer at a time with secret: [old, trimmed], then again with only the trimmed one',
      secret,
    )
  }
  const isShort = isExposed && secret.length < minSecretLength
  const flaw = isPlaceholder(text) ? placeholder : undefined
  if (flaw === undefined && !isShort) return
  warnOnce(
    'CONCLAVE_WEAK_SECRET',
    `option secret ${flaw ?? `has fewer than ${String(minSecretLength)} bytes`}, and whoever guesses it gets all data: give every peer the same 32 random bytes, as from openssl rand -hex 32. To change it while they run, restart one peer at a time with secret: [old, next], then again with only the next one`,
    secret,
  )
}

/** Warns of a password that is a placeholder. `what` names it. */
export function checkPassword(password: string, what: string): void {
  if (!isPlaceholder(password)) return
  warnOnce(
    'CONCLAVE_WEAK_SECRET',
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

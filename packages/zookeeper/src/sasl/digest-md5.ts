/**
 * Both sides of SASL's mechanism DIGEST-MD5 (RFC 2831), as ZooKeeper uses it: it authenticates, and encrypts nothing.
 *
 *   client   an empty token
 *   server   a challenge with a nonce
 *   client   its name, a nonce of its own, and a hash of both nonces and its password
 *   server   another such hash, which shows that it knows the password, too
 *
 * Messages and hash inputs are latin1 strings, with one character per byte. Passwords are kept in private fields,
 * hidden from `util.inspect`.
 */
import { createHash, randomBytes, timingSafeEqual } from 'node:crypto'
import { parseDirectives, quote } from './directives.ts'

const zooKeeperRealm = 'zk-sasl-md5'
const digestUri = `zookeeper/${zooKeeperRealm}`
/** Each nonce is used once. */
const nonceCount = '00000001'

/** What goes into the hashes of one exchange, besides the password. */
interface Exchange {
  readonly nonce: string
  readonly cnonce: string
  readonly uri: string
  readonly authzid: string | undefined
}

/** The answer of a server to a client's response. `reason` is for its operator. */
export type Verdict =
  | { readonly type: 'accepted'; readonly user: string; readonly token: Uint8Array }
  | { readonly type: 'refused'; readonly reason: string }

/** The users that a server knows. */
export class SaslUsers {
  /** The hashes of each user's name, realm and passwords. */
  readonly #secrets = new Map<string, readonly string[]>()

  /** A user may have several passwords, to allow rotation. */
  constructor(users: Iterable<readonly [name: string, passwords: readonly string[]]>) {
    for (const [name, passwords] of users) {
      // Java hashes text as the RFC demands; kazoo and others always hash UTF-8.
      const secrets = [compactBytes, utf8Bytes].flatMap((bytesOf) =>
        passwords.map((password) => secretOf(bytesOf(name), zooKeeperRealm, bytesOf(password))),
      )
      this.#secrets.set(name, [...new Set(secrets)])
    }
  }

  /** Returns a new challenge, and the nonce in it. */
  challenge(): { readonly nonce: string; readonly token: Uint8Array } {
    const nonce = newNonce()
    const text = `realm="${zooKeeperRealm}",nonce="${nonce}",charset=utf-8,algorithm=md5-sess`
    return { nonce, token: tokenOf(text) }
  }

  /** Checks a client's response to the challenge with this nonce. */
  verify(nonce: string, token: Uint8Array): Verdict {
    const values = parseDirectives(token)
    const [name, cnonce, uri, response] = ['username', 'cnonce', 'digest-uri', 'response'].map(
      (key) => values?.get(key),
    )
    const authzid = values?.get('authzid')
    const isValid =
      values?.get('nonce') === nonce &&
      values.get('nc') === nonceCount &&
      (values.get('qop') ?? 'auth') === 'auth' &&
      uri?.toLowerCase() === digestUri
    if (!isValid || name === undefined || cnonce === undefined || response === undefined) {
      return { type: 'refused', reason: 'its SASL response is not valid DIGEST-MD5' }
    }
    if (authzid !== undefined && authzid !== name) {
      return { type: 'refused', reason: 'it asked to act as another SASL user' }
    }
    const user = this.#userNamed(name)
    const exchange = { nonce, cnonce, uri, authzid }
    // Hash for unknown users too, so that timing does not reveal which users exist.
    const secret = (this.#secrets.get(user) ?? [nobodysSecret]).find((one) =>
      isSame(hashOf(one, exchange, 'AUTHENTICATE'), response),
    )
    // Keep the name out of the log: it may be a password typed into the wrong field.
    if (!this.#secrets.has(user)) return { type: 'refused', reason: 'its SASL user is unknown' }
    if (secret === undefined) {
      return { type: 'refused', reason: `the password of the SASL user ${user} is wrong` }
    }
    return { type: 'accepted', user, token: tokenOf(`rspauth=${hashOf(secret, exchange, '')}`) }
  }

  /** Decodes a name. Not all clients say whether it is UTF-8. */
  #userNamed(bytes: string): string {
    const decoded = Buffer.from(bytes, 'latin1').toString()
    return this.#secrets.has(decoded) ? decoded : bytes
  }
}

/** A client's response to a challenge. */
export interface SaslResponse {
  readonly token: Uint8Array
  /** Returns true if the server's last token shows that it knows the password. */
  readonly isConfirmedBy: (token: Uint8Array) => boolean
}

/** The name and password of a client. */
export class SaslLogin {
  readonly #username: string
  readonly #password: string

  constructor(username: string, password: string) {
    this.#username = username
    this.#password = password
  }

  /** Answers a challenge. Returns `undefined` if it is not one of DIGEST-MD5, or demands encryption. */
  respond(challenge: Uint8Array, cnonce = newNonce(), uri = digestUri): SaslResponse | undefined {
    const values = parseDirectives(challenge)
    const nonce = values?.get('nonce')
    const protections = (values?.get('qop') ?? 'auth').split(',').map((one) => one.trim())
    if (values === undefined || nonce === undefined || !protections.includes('auth'))
      return undefined
    const realm = values.get('realm') ?? ''
    const secret = secretOf(compactBytes(this.#username), realm, compactBytes(this.#password))
    const exchange = { nonce, cnonce, uri, authzid: undefined }
    const directives = [
      'charset=utf-8',
      `username=${quote(utf8Bytes(this.#username))}`,
      `realm=${quote(realm)}`,
      `nonce=${quote(nonce)}`,
      `nc=${nonceCount}`,
      `cnonce=${quote(cnonce)}`,
      `digest-uri=${quote(uri)}`,
      `response=${hashOf(secret, exchange, 'AUTHENTICATE')}`,
      'qop=auth',
    ]
    const expected = hashOf(secret, exchange, '')
    return {
      token: tokenOf(directives.join(',')),
      isConfirmedBy: (token) => isSame(expected, parseDirectives(token)?.get('rspauth') ?? ''),
    }
  }
}

const nobodysSecret = '\0'.repeat(16)

function secretOf(name: string, realm: string, password: string): string {
  return md5(`${name}:${realm}:${password}`).toString('latin1')
}

/** Returns the client's `response` with the method `AUTHENTICATE`, and the server's `rspauth` without one. */
function hashOf(secret: string, exchange: Exchange, method: 'AUTHENTICATE' | ''): string {
  const { nonce, cnonce, uri, authzid } = exchange
  const hex = (...parts: string[]): string => md5(parts.join(':')).toString('hex')
  const key = hex(secret, nonce, cnonce, ...(authzid === undefined ? [] : [authzid]))
  return hex(key, nonce, nonceCount, cnonce, 'auth', hex(method, uri))
}

function md5(bytes: string): Buffer {
  return createHash('md5').update(bytes, 'latin1').digest()
}

function utf8Bytes(text: string): string {
  return Buffer.from(text).toString('latin1')
}

/** Returns the text in ISO 8859-1 if that has all its characters, otherwise in UTF-8. */
function compactBytes(text: string): string {
  return /[\u0100-\uffff]/.test(text) ? utf8Bytes(text) : text
}

function tokenOf(bytes: string): Uint8Array {
  return Buffer.from(bytes, 'latin1')
}

function newNonce(): string {
  return randomBytes(30).toString('base64')
}

/** Compares in constant time. */
function isSame(one: string, other: string): boolean {
  return one.length === other.length && timingSafeEqual(tokenOf(one), tokenOf(other))
}

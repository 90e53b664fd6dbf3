/** Checks the options for SASL, of a peer and of a client. No error shows a password. */
import { CoordinationError } from '@conclave/core/internal'
import { badSecretOption, refuseUnknownKeys, requireBag, type Bag } from '@conclave/runtime'
import { SaslLogin, SaslUsers } from '@conclave/zookeeper'
import { warnOnce } from '../platform/warning.ts'
import { readJaasSection } from './jaas-file.ts'
import { refuseWeakUser } from './weak-credentials.ts'

/** The users that a peer knows. */
export interface SaslUserList {
  /** The password of each user. While a password changes, list the old and the new one. */
  readonly users: Readonly<Record<string, string | readonly string[]>>
}

/** The user of a client. */
export interface SaslCredentials {
  /** The name. ACLs have it with the scheme `sasl`. */
  readonly username: string
  /** The password. It is not sent, only a hash of it and of random numbers. */
  readonly password: string
}

/** The name must fit into a client's DIGEST-MD5 response, which has at most 4,096 bytes. */
const maxNameLength = 256
const userPrefix = 'user_'

/** Checks the option `zookeeper.sasl`. `openHosts` is where other machines reach the port. Throws `BAD_OPTION`. */
export function saslUsersOption(
  given: unknown,
  superUsers: readonly string[],
  openHosts: string | undefined,
): SaslUsers | null {
  if (given === undefined) return null
  const key = 'zookeeper.sasl'
  const bag = saslBag(given, key, ['users'])
  const users = bag['jaasFile'] === undefined ? listedUsers(bag['users']) : usersInFile(bag, key)
  if (openHosts !== undefined) {
    for (const [name, passwords] of users) refuseWeakUser(name, passwords, openHosts)
  }
  if (users.some(([name]) => name === 'super') && !superUsers.includes('sasl:super')) {
    warnOnce(
      'CONCLAVE_SUPER_USER',
      "the SASL user super is an ordinary user here, but in Apache ZooKeeper it passes every ACL entry of the scheme sasl: to let it ignore all ACLs, set superUser=super in zoo.cfg, or zookeeper.superUsers: ['sasl:super']",
    )
  }
  return new SaslUsers(users)
}

function listedUsers(given: unknown): [string, string[]][] {
  const key = 'zookeeper.sasl.users'
  const users = Object.entries(requireBag(given, `option ${key}`))
  if (users.length === 0)
    throw badSecretOption(key, given, 'expected a user, as { name: password }')
  return users.map(([name, value]) => {
    if (!isName(name)) throw badSecretOption(key, given, `expected names of ${nameLengths}`)
    const passwords: unknown[] = [value].flat()
    if (passwords.length > 0 && passwords.every(isPassword)) return [name, passwords]
    throw badSecretOption(`${key}.${name}`, value, 'expected a password that is not empty')
  })
}

function usersInFile({ jaasFile, section = 'Server' }: Bag, key: string): [string, string[]][] {
  const { options, wrong } = readJaasSection(jaasFile, section, key)
  const users = [...options].filter(([option]) => option.startsWith(userPrefix))
  if (users.length === 0) throw wrong('has no user: add one, as user_NAME="password"')
  return users.map(([option, password]) => {
    const name = option.slice(userPrefix.length)
    if (!isName(name)) throw wrong(`needs names of ${nameLengths} after ${userPrefix}`)
    if (!isPassword(password)) throw wrong(`has an empty password for ${name}: set one`)
    return [name, [password]]
  })
}

/** Checks the option `sasl` of a client. Throws `BAD_OPTION`. */
export function saslLoginOption(given: unknown): SaslLogin | undefined {
  if (given === undefined) return undefined
  const bag = saslBag(given, 'sasl', ['username', 'password'])
  const { jaasFile, section = 'Client', username, password } = bag
  if (jaasFile !== undefined) return loginInFile(jaasFile, section)
  if (!isName(username)) {
    throw badSecretOption('sasl.username', username, `expected a name of ${nameLengths}`)
  }
  if (isPassword(password)) return new SaslLogin(username, password)
  throw badSecretOption('sasl.password', password, 'expected a password that is not empty')
}

function loginInFile(file: unknown, section: unknown): SaslLogin {
  const { options, wrong } = readJaasSection(file, section, 'sasl')
  const [username, password] = [options.get('username'), options.get('password')]
  if (isName(username) && isPassword(password)) return new SaslLogin(username, password)
  throw wrong('needs username="…" and password="…"')
}

/** Checks that the option has either the keys for a JAAS file, or the inline keys in `own`. */
function saslBag(given: unknown, key: string, own: readonly string[]): Bag {
  const bag = requireBag(given, `option ${key}`)
  const words = [...Object.keys(bag), typeof bag['mechanism'] === 'string' ? bag['mechanism'] : '']
  if (words.some((word) => /gssapi|kerberos|keytab|principal/i.test(word))) {
    const message = `option ${key} asks for Kerberos (GSSAPI), which is not supported: pass ${own.join(' and ')} for DIGEST-MD5, or use client certificates`
    throw new CoordinationError('BAD_OPTION', message)
  }
  refuseUnknownKeys(bag, [...own, 'jaasFile', 'section'], `${key}.`)
  const hasOwn = own.some((one) => bag[one] !== undefined)
  if (hasOwn && (bag['jaasFile'] ?? bag['section']) !== undefined) {
    throw badSecretOption(key, given, `pass either ${own.join(' and ')} or jaasFile, not both`)
  }
  return bag
}

const nameLengths = `1 to ${String(maxNameLength)} characters`

function isName(value: unknown): value is string {
  return isPassword(value) && value.length <= maxNameLength
}

function isPassword(value: unknown): value is string {
  return typeof value === 'string' && value !== '' && value.isWellFormed()
}

/** Secrets and passwords that nobody has filled in, and certificates as Windows saves them. */
import { createHash, randomBytes } from 'node:crypto'
import { expect, test, vi } from 'vitest'
import { resolveOptions as resolve } from '../../src/options/options.ts'
import { clientTlsOption, credentialsOption } from '../../src/options/tls-options.ts'
import { authOption } from '../../src/session/remote/connect-options.ts'
import { authority, certificate } from '../certificates.ts'

async function freshChecks() {
  vi.resetModules()
  return import('../../src/options/options.ts')
}

type Checks = Awaited<ReturnType<typeof freshChecks>>

/** Returns the warnings of a check, as if this process had never warned. */
async function warningsOf(check: (checks: Checks) => unknown): Promise<string[]> {
  const checks = await freshChecks()
  const warnings: string[] = []
  const note = ({ code, message }: NodeJS.ErrnoException): void => {
    if (/^CONCLAVE_(SUPER_USER|BAD_OPTION)$/.test(code ?? '')) warnings.push(message)
  }
  process.on('warning', note)
  try {
    check(checks)
    await new Promise((resolve) => process.nextTick(resolve))
    return warnings
  } finally {
    process.off('warning', note)
  }
}

const inDns = 'dns://shop.invalid:7000?volumes=true'
const onThisMachine = '127.0.0.1:7000,127.0.0.1:7001,127.0.0.1:7002?volumes=true'

const resolving = (options: object) => () => resolve({ dir: 'data', ensemble: inDns, ...options })

const ofSecret = (secret: unknown): Promise<string[]> =>
  warningsOf(({ resolveOptions }) =>
    [1, 2].map(() => resolveOptions({ dir: 'data', ensemble: inDns, secret })),
  )

const ofPort = (zookeeper: object): Promise<string[]> =>
  warningsOf(({ resolveOptions }) =>
    resolveOptions({ dir: 'data', ensemble: 'standalone', zookeeper: { port: 0, ...zookeeper } }),
  )

test.each([
  ' ',
  '\n',
  '""',
  "''",
  'undefined',
  '[object Promise]',
  '${CONCLAVE_SHARED_SECRET}',
  '"${SECRET}"',
  '$(SECRET)',
  '$SECRET',
  '%SECRET%',
  '{{ .Values.conclave.secret }}',
  '<a long random secret>',
  'CHANGE_ME',
  'your-secret-goes-here',
  '…',
  '…                   # openssl rand -hex 32',
  '$(openssl rand -hex 32)',
  'the output of `openssl rand -hex 32`',
  '${SECRET:?write it into .env}',
])('the placeholder %j is refused as a secret', (secret) => {
  expect(resolving({ secret })).toThrow(/^option secret is blank, or a placeholder/)
})

test('a short secret is refused with its length and the remedy, and is not shown', () => {
  const refused = resolving({ secret: 'hunter2hunter2!' })

  expect(refused).toThrow(/has 15 of at least 16 bytes.*openssl rand -hex 32.*\[old, next\]/)
  expect(refused).not.toThrow('hunter2')
})

test.each<[string, object]>([
  ['a database', { ensemble: 'postgres://db.invalid/shop' }],
  ['a bucket', { ensemble: 's3://bucket/shop' }],
  ['listed members', { id: 1, ensemble: [{ id: 1, host: '10.0.0.7', port: 7000 }] }],
  ['a wildcard', { ensemble: onThisMachine, listen: { host: '0.0.0.0', port: 7000 } }],
  ['a list of weak secrets', { secret: ['changeme', 'short'] }],
])('a weak secret is refused with %s', (_, options) => {
  expect(resolving({ secret: 'changeme', ...options })).toThrow(/other machines can reach/)
})

test.each<[string, object]>([
  ['a weak secret before a strong one', { secret: ['changeme', randomBytes(32)] }],
  ['a weak secret after a strong one', { secret: [randomBytes(16), '${OLD}'] }],
  ['a weak secret on one machine', { ensemble: onThisMachine }],
  ['a weak secret of a standalone peer', { ensemble: 'standalone' }],
  ['a weak secret beside insecure', { insecure: true }],
  ['a weak secret beside certificates', { tls: { ...certificate('server'), ca: authority } }],
  ['a hash with dollar signs', { secret: '$2b$10$N9qo8uLOickgx2ZMRZoMye' }],
  ['random bytes between < and >', { secret: Buffer.from(`3c${'ff01'.repeat(15)}3e`, 'hex') }],
])('%s is accepted without a warning', async (_, options) => {
  const given = { dir: 'data', ensemble: inDns, secret: 'changeme', ...options }

  expect(await warningsOf((checks) => checks.resolveOptions(given))).toEqual([])
})

const superDigest = `root:${createHash('sha1').update('root:undefined').digest('base64')}`
const withPort = (zookeeper: object) =>
  resolving({ ensemble: 'standalone', zookeeper: { requireAuth: false, ...zookeeper } })

test.each([
  ['the SASL user ann', { sasl: { users: { bob: 'his', ann: ['changeme', '${NEXT}'] } } }],
  ['zookeeper.superDigest', { superDigest }],
])('a placeholder for %s is refused where other machines need no certificate', (what, access) => {
  const secure = { port: 0, host: '0.0.0.0', ...certificate('server'), ca: authority }
  const refused = withPort({ port: 0, host: '0.0.0.0', ...access })

  expect(refused).toThrow(new RegExp(`^the password of ${what} is .*reach 0.0.0.0.*openssl rand`))
  expect(refused).not.toThrow('changeme')
  expect(withPort({ secure: { ...secure, clientAuth: 'want' }, ...access })).toThrow(what)
  expect(withPort({ secure, ...access })).not.toThrow()
  expect(withPort({ port: 0, ...access })).not.toThrow()
})

test('a placeholder may stand beside another password of the user, so that it can be rotated out', () => {
  const sasl = { users: { ann: ['changeme', 'her next one'] } }

  expect(withPort({ port: 0, host: '0.0.0.0', sasl })).not.toThrow()
})

test('a digest identity with a placeholder is refused, unless it stands beside a better one', () => {
  const [old, next] = ['ann:undefined', 'ann:her next one'].map((proof) => ({
    scheme: 'digest',
    proof,
  }))

  expect(() => authOption([old])).toThrow(/^the password of a digest identity is .*both identities/)
  expect(authOption([old, next])).toHaveLength(2)
})

test('the user super gets a warning, until its advice is followed', async () => {
  const sasl = { users: { super: 'for repairs' } }

  expect(await ofPort({ sasl })).toEqual([expect.stringContaining("superUsers: ['sasl:super']")])
  expect(await ofPort({ sasl, superUsers: ['sasl:super'] })).toEqual([])
})

test('certificates in UTF-16 are read, by a peer and by a client', () => {
  const texts = { ...certificate('server'), ca: authority }
  const saved = Object.fromEntries(
    Object.entries(texts).map(([key, text]) => [key, Buffer.from(`\uFEFF${text}`, 'utf16le')]),
  )

  expect(credentialsOption(saved, 'tls')).toEqual(texts)
  expect(clientTlsOption(saved)).toEqual(texts)
})

test('whitespace around a secret causes a warning, and stays part of it', async () => {
  const secret = `${'a1'.repeat(16)}\n`
  for (const given of [secret, Buffer.from(secret), ` ${secret.trim()}`])
    expect(await ofSecret(given)).toEqual([expect.stringContaining('whitespace')])
  expect(await ofSecret(Buffer.from(`20${'ff01'.repeat(15)}0a`, 'hex'))).toEqual([])

  const { resolveOptions } = await freshChecks()
  const { network } = resolveOptions({ dir: 'data', ensemble: 's3://bucket/shop', secret })
  expect(network?.secret?.[0]).toHaveLength(33)
  await new Promise(setImmediate)
})

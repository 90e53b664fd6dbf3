/** Secrets and passwords that nobody has filled in, and certificates as Windows saves them. */
import { createHash, randomBytes } from 'node:crypto'
import { expect, test, vi } from 'vitest'
import { clientTlsOption, credentialsOption } from '../../src/options/tls-options.ts'
import { authority, certificate } from '../certificates.ts'

async function freshChecks() {
  vi.resetModules()
  return {
    ...(await import('../../src/options/options.ts')),
    ...(await import('../../src/options/sasl-options.ts')),
    ...(await import('../../src/session/remote/connect-options.ts')),
  }
}

type Checks = Awaited<ReturnType<typeof freshChecks>>

/** Returns the warnings of a check, as if this process had never warned. */
async function warningsOf(check: (checks: Checks) => unknown): Promise<string[]> {
  const checks = await freshChecks()
  const warnings: string[] = []
  const note = ({ code, message }: NodeJS.ErrnoException): void => {
    if (/^CONCLAVE_(WEAK_SECRET|SUPER_USER|BAD_OPTION)$/.test(code ?? '')) warnings.push(message)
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

const ofSecret = (secret: unknown, ensemble = 'dns://shop.invalid:7000'): Promise<string[]> =>
  warningsOf(({ resolveOptions }) =>
    [1, 2].map(() => resolveOptions({ dir: 'data', ensemble, secret })),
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
])('the secret %j is accepted with one warning, also on one machine', async (secret) => {
  expect(await ofSecret(secret, '127.0.0.1:7000,127.0.0.1:7001,127.0.0.1:7002')).toEqual([
    expect.stringContaining('option secret is blank, or a placeholder'),
  ])
})

test('each weak secret gets a warning of its own', async () => {
  expect(await ofSecret(['undefined', '${NEXT}'])).toHaveLength(2)
})

test('a short secret gets a warning, which does not show it, if other machines reach the peer', async () => {
  const warnings = await ofSecret([randomBytes(32), 'hunter2'])

  expect(warnings).toEqual([expect.stringContaining('fewer than 16 bytes')])
  expect(warnings[0]).not.toContain('hunter2')
  expect(await ofSecret('hunter2', '127.0.0.1:7000,127.0.0.1:7001,127.0.0.1:7002')).toEqual([])
  expect(await ofSecret('$2b$10$N9qo8uLOickgx2ZMRZoMye')).toEqual([])
})

test('each kind of password gets a warning if it is a placeholder', async () => {
  const superDigest = `root:${createHash('sha1').update('root:undefined').digest('base64')}`

  expect(
    await ofPort({ sasl: { users: { ann: ['hers', '${NEXT}'], bob: 'his' } }, superDigest }),
  ).toEqual([
    expect.stringContaining('the password of the SASL user ann'),
    expect.stringContaining('the password of zookeeper.superDigest'),
  ])
  expect(
    await warningsOf(({ saslLoginOption }) => saslLoginOption({ username: 'ann', password: ' ' })),
  ).toHaveLength(1)
  expect(
    await warningsOf(({ authOption }) =>
      authOption([{ scheme: 'digest', proof: 'ann:undefined' }]),
    ),
  ).toHaveLength(1)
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

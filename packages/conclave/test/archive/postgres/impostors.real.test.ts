/** Which servers get the password. `pg` itself is the reference, with the same URL and the same variables. */
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { fileURLToPath } from 'node:url'
import pg from 'pg'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { PostgresObjectStore } from '../../../src/archive/postgres/postgres-object-store.ts'
import { archiveOption } from '../../../src/archive/url/archive-options.ts'
import type { PostgresTable } from '../../../src/archive/url/postgres-options.ts'
import { tlsOf } from '../../../src/archive/url/postgres-tls.ts'
import { splitPostgresUrl } from '../../../src/archive/url/postgres-url.ts'
import { authority } from '../../certificates.ts'
import { password, startMockServer, type ServerKind } from './mock-server.ts'

const pem = (name: string): string =>
  fileURLToPath(new URL(`../../../../../test/support/certificates/${name}.pem`, import.meta.url))

const servers = {
  'no TLS': {},
  'no login over TLS': { certificate: 'server', refusesTls: true },
  'an unknown authority': { certificate: 'intruder' },
  'an expired certificate': { certificate: 'expired' },
  "another host's certificate": { certificate: 'client' },
  'the right certificate': { certificate: 'server' },
} satisfies Record<string, ServerKind>

const modes = ['disable', 'allow', 'prefer', 'require', 'no-verify', 'verify-ca', 'verify-full']
/** A combination has at most one entry of each list. */
const choices = [
  modes.map((mode) => `sslmode=${mode}`),
  modes.map((mode) => `PGSSLMODE=${mode}`),
  // `pg` takes `ssl=false` for TLS options, and crashes on them.
  ['ssl=true', 'ssl=1', 'ssl=0', 'ssl=no-verify'],
  ['authority', 'stranger'].map((name) => `sslrootcert=${pem(name)}`),
  [`sslcert=${pem('client')}&sslkey=${pem('client-key')}`, `sslcert=${pem('authority')}`],
  ['uselibpqcompat=true'],
  ['sslnegotiation=direct'],
  // `pg` ignores these, so they must not turn off one of its checks.
  [`PGSSLROOTCERT=${pem('authority')}`, 'sslaccept=accept_invalid_certs'],
]

beforeEach(() => {
  for (const name of Object.keys(process.env)) if (name.startsWith('PG')) vi.stubEnv(name, '')
  // `pg` announces that its next version will be less strict.
  vi.spyOn(process, 'emitWarning').mockReturnValue()
})
afterEach(() => {
  vi.unstubAllEnvs()
  vi.restoreAllMocks()
})

/** Sets the variables among the settings, and returns a URL with the others. */
function apply(settings: readonly string[], port = 1): string {
  for (const name of ['PGSSLMODE', 'PGSSLROOTCERT'])
    vi.stubEnv(name, settings.find((one) => one.startsWith(name))?.slice(name.length + 1))
  const query = settings.filter((one) => !one.startsWith('PG')).join('&')
  return `postgres://shop:${password}@127.0.0.1:${port}/shop?${query}`
}

const tableAt = (url: string): PostgresTable => archiveOption(url)!.place as PostgresTable

async function readWithConclave(url: string): Promise<unknown> {
  const place = new PostgresObjectStore(tableAt(url))
  return place.get('a').finally(() => place.close())
}

async function connectWithPg(url: string): Promise<void> {
  const client = new pg.Client(url).on('error', () => undefined)
  await client.connect().finally(() => client.connection.stream.destroy())
}

/** Returns the options of TLS that `pg` derives from the URL, as text; `undefined` if it rejects the URL itself. */
function readingOfPg(url: string): string | undefined {
  try {
    const { ssl, sslNegotiation } = new pg.Client(url) as pg.Client & { sslNegotiation?: string }
    return JSON.stringify([ssl, sslNegotiation], (_, value: unknown) =>
      typeof value === 'function' ? 'a function' : value,
    )
  } catch {
    return undefined
  }
}

/**
 * Groups the combinations that give Conclave the same options, and in each group keeps one for each reading of `pg`. Equal
 * options lead to equal connections, so these few stand for all 34,560.
 */
function distinctCombinations(): Map<string, string[]>[] {
  const all = choices.reduce<string[][]>(
    (earlier, list) => earlier.flatMap((some) => [some, ...list.map((one) => [...some, one])]),
    [[]],
  )
  const groups = new Map<string, Map<string, string[]>>()
  for (const settings of all) {
    const url = apply(settings)
    const reading = readingOfPg(url)
    if (reading === undefined) continue
    const own = JSON.stringify(
      tlsOf(splitPostgresUrl(url)!.settings, (advice) => expect.fail(advice)),
    )
    groups.set(own, (groups.get(own) ?? new Map<string, string[]>()).set(reading, settings))
  }
  return [...groups.values()]
}

let combinations: ReturnType<typeof distinctCombinations> | undefined

test.each(Object.entries(servers))(
  'without SCRAM, a server with %s is trusted only with settings for which pg trusts it',
  async (_, kind) => {
    // The authority of the tests stands for a public one, and `stranger` for a private one.
    const defaults = getCACertificates()
    setDefaultCACertificates([authority])
    onTestFinished(() => setDefaultCACertificates(defaults))
    await using server = await startMockServer(kind)
    const verdicts = new Map<string, boolean>()
    let trustedCount = 0

    for (const group of (combinations ??= distinctCombinations())) {
      let isRefusedByPg = false
      for (const [reading, settings] of group) {
        const url = apply(settings, server.port)
        const isTrusted =
          verdicts.get(reading) ?? (await server.isTrustedBy(() => connectWithPg(url), 'plain'))
        verdicts.set(reading, isTrusted)
        if (isTrusted) continue
        isRefusedByPg = true
        for (const login of ['plain', 'md5', 'trust', 'false-scram'] as const) {
          const trusts = await server.isTrustedBy(() => readWithConclave(url), login)
          expect(trusts, `${login} with ${settings.join(' ')}`).toBe(false)
        }
        break
      }
      if (isRefusedByPg) continue
      const url = apply([...group.values()][0]!, server.port)
      if (await server.isTrustedBy(() => readWithConclave(url), 'plain')) trustedCount += 1
    }

    expect(trustedCount).toBeGreaterThan(0)
    expect([...verdicts.values()]).toContain(false)
  },
)

const root = `sslrootcert=${pem('authority')}`

test.each([
  ['no TLS', [root], 'sslmode=disable'],
  ['no TLS', ['sslmode=prefer'], 'sslmode=disable'],
  ['no TLS', ['PGSSLMODE=disable', root], 'sslmode=disable'],
  ['no login over TLS', ['sslmode=allow'], 'sslmode=disable'],
  ['an unknown authority', ['PGSSLMODE=prefer'], 'sslmode=no-verify'],
  [
    'an unknown authority',
    ['sslmode=require', 'sslaccept=accept_invalid_certs'],
    'sslmode=no-verify',
  ],
  [
    "another host's certificate",
    ['sslmode=require', root],
    'sslmode=verify-ca&uselibpqcompat=true',
  ],
  [
    "another host's certificate",
    ['sslmode=verify-ca', root],
    'sslmode=verify-ca&uselibpqcompat=true',
  ],
] as const)(
  'a server with %s and %j needs SCRAM, or the remedy %s',
  async (name, given, remedy) => {
    await using server = await startMockServer(servers[name])
    const url = apply(given, server.port)
    let failure: unknown
    const read = () => readWithConclave(url).catch((error: unknown) => (failure = error))

    expect(await server.isTrustedBy(read, 'scram')).toBe(true)
    expect(await server.isTrustedBy(read, 'plain')).toBe(false)
    expect(String(failure)).toContain(remedy)
    expect(await server.isTrustedBy(() => readWithConclave(`${url}&${remedy}`), 'plain')).toBe(true)
  },
)

test.each([
  ['no TLS', []],
  ['an unknown authority', []],
  ['the right certificate', [root]],
  ['the right certificate', ['sslmode=require', root]],
  // `pg` reads neither of these names for the authority.
  ['the right certificate', ['sslmode=require', `PGSSLROOTCERT=${pem('authority')}`]],
  ['the right certificate', [`sslcert=${pem('authority')}`]],
] as const)('a server with %s and %j gets a plain password', async (name, given) => {
  await using server = await startMockServer(servers[name])
  const url = apply(given, server.port)

  expect(await server.isTrustedBy(() => readWithConclave(url), 'plain')).toBe(true)
})

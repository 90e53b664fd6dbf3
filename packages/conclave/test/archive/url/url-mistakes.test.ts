/** URLs that parse, but mean something else than they seem to. test/compat/released/mistaken-urls.postgres.test.ts opens their data. */
import { inspect } from 'node:util'
import { open, share } from 'conclave'
import { checkBackup, listBackups, moveBackup } from 'conclave/backup'
import { connectToService, join } from 'conclave/recipes'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { archiveOption } from '../../../src/archive/url/archive-options.ts'
import { registryKeys } from '../../../src/options/discovery-options.ts'

const check = (url: string) => archiveOption(url, 'ensemble', registryKeys)
const db = 'postgres://ada:hush@db/shop'
const shown = 'postgres://ada:***@db/shop'

/** Returns the URLs in the refusal; `undefined` if the URL is accepted. */
function refusalOf(url: string): { urls: string[]; text: string } | undefined {
  try {
    check(url)
    return undefined
  } catch (error) {
    expect(error).toMatchObject({ code: 'BAD_OPTION' })
    const { message } = error as Error
    const quoted = message.includes('a mistake') ? message.matchAll(/'(\w+:\/\/[^']*)'/g) : []
    return { urls: [...quoted].map(([, one = '']) => one), text: inspect(error) }
  }
}

test.each([
  ['s3://b/shop-${STAGE}', 's3://b/shop-<STAGE>', 's3://b/shop-%24%7BSTAGE%7D', 'shop-${STAGE}/'],
  ['s3://b/$(STAGE)/a', 's3://b/<STAGE>/a', 's3://b/%24(STAGE)/a', '$(STAGE)/a/'],
  ['gs://b/$STAGE', 'gs://b/<STAGE>', 'gs://b/%24STAGE', '$STAGE/'],
  ['s3://b/{{env}}', 's3://b/<env>', 's3://b/%7B%7Benv%7D%7D', '{{env}}/'],
  ['s3://b/shop # production', 's3://b/shop', 's3://b/shop%20', 'shop /'],
  ['s3://b/shop#2', 's3://b/shop%232', 's3://b/shop', 'shop/'],
  ['s3://b/a&keepDays=9', 's3://b/a?keepDays=9', 's3://b/a&keepDays%3D9', 'a&keepDays=9/'],
  [
    'az://account/data/a;keepdays=9?name=x',
    'az://account/data/a?keepDays=9&name=x',
    'az://account/data/a;keepdays%3D9?name=x',
    'a;keepdays=9/',
  ],
  [
    's3://b/a?endpoint=http://minio:9000?keepDays=9',
    's3://b/a?endpoint=http://minio:9000&keepDays=9',
    's3://b/a?endpoint=http://minio:9000?keepDays%3D9',
    'a/',
  ],
  ['s3://b/a?name=${APP}', 's3://b/a?name=<APP>', 's3://b/a?name=%24%7BAPP%7D', 'a/'],
])('%s is refused for %s, and %s names its data', (url, corrected, literal, prefix) => {
  expect(refusalOf(url)?.urls).toEqual([corrected, literal])
  expect(check(literal)?.place).toMatchObject({ prefix })
})

test.each([
  ['?conclave_prefix=a', '?conclave.prefix=a', ''],
  ['?prefix=a', '?conclave.prefix=a', ''],
  ['?Conclave.prefix=a&CONCLAVE_PORT=1', '?conclave.prefix=a&conclave.port=1', ''],
  ['?concalve.prefix=a', '?conclave.prefix=a', ''],
  ['?conclave_prefx=a', '?conclave.prefix=a', ''],
  ['?conclaveTable=a.b', '?conclave.table=a.b', ''],
  ['?"conclave.prefix=a"', '?conclave.prefix=a', ''],
  ['?schema=s&amp;conclave.prefix=a', '?schema=s&conclave.prefix=a', '?schema=s'],
  ['?schema=s& conclave.prefix=a', '?schema=s&conclave.prefix=a', '?schema=s'],
  ['?schema=s;conclave.prefix=a', '?schema=s&conclave.prefix=a', '?schema=s;conclave.prefix%3Da'],
  ['_${STAGE}', '_<STAGE>', '_%24%7BSTAGE%7D'],
  [
    '?password=hush&hush=hush&sslmode=require&prefix=a',
    '?password=***&sslmode=require&conclave.prefix=a',
    '?password=***&sslmode=require',
  ],
])('in a database, %s is refused for %s, and %j names its data', (rest, corrected, literal) => {
  expect(refusalOf(db + rest)?.urls).toEqual([shown + corrected, shown + literal])
  expect(refusalOf(db + literal)).toBeUndefined()
})

test.each([
  [
    `${db}?sslMode=require&channelBinding=require`,
    `${shown}?sslmode=require&channel_binding=require`,
  ],
  [`${db}?sslmdoe=require`, `${shown}?sslmode=require`],
  [`${db}?pgbouncer=true;sslmode=require`, `${shown}?pgbouncer=true&sslmode=require`],
  [`${db}?voters=3`, `${shown}?conclave.voters=3`],
  ['s3://b/a?region=eu?addressing=path', 's3://b/a?region=eu&addressing=path'],
  ['s3://b/a?region=eu;voters=3', 's3://b/a?region=eu&voters=3'],
  ['s3://b/a?keepDays=9 # a week is too short', 's3://b/a?keepDays=9'],
])('%s is refused for %s, which names the same data', (url, corrected) => {
  expect(refusalOf(url)?.urls).toEqual([corrected])
  expect(refusalOf(url)?.text).toContain('the same data')
  expect(refusalOf(corrected)).toBeUndefined()
})

test.each([
  [`${db}&conclave.prefix=a`, `${shown}?conclave.prefix=a`],
  [`${db} # production`, shown],
  [`${db}?sslmode=require;conclave.prefix=a`, `${shown}?sslmode=require&conclave.prefix=a`],
  ['postgres://ada:hush@${HOST}:${PORT}/shop', 'postgres://ada:***@<HOST>:<PORT>/shop'],
  ['s3://b/a?keepdays=3&amp;regoin=eu', 's3://b/a?keepDays=3&region=eu'],
])('%s has no data, and is refused for %s', (url, corrected) => {
  expect(refusalOf(url)?.urls).toEqual([corrected])
  expect(refusalOf(url)?.text).not.toContain('data,')
})

test.each([
  's3://b/r&d/env=prod/cost$/ada@eu?endpoint=http://minio:9000/%3Fa=b&keepDays=9',
  'postgres://ada:pa$WORD${x};prefix=a@db/shop',
  `${db}?password=a;sslmode=$B`,
  `${db}?port=1&schema=conclave&connection_limit=1&connect_timeout=5&pool_timeout=1&pgbouncer=true`,
  `${db}?sslcrl=a&sslsni=1&sslcertmode=allow&sslnegotiation=direct&passfile=a&keepalives=1&service=a`,
  `${db}?options=-c search_path=a -c statement_timeout=5&application_name=$(POD)`,
  `${db}?search_path="$user",public&supa=base-pooler.x&uselibpqcompat=true`,
])('%s has no mistake', (url) => {
  expect(refusalOf(url)).toBeUndefined()
})

test('a placeholder of a corrected URL is refused too', () => {
  expect(refusalOf('s3://b/shop-<STAGE>')?.text).toContain('a variable')
})

test('no refusal shows a part of a password', async () => {
  const piece = fc.constantFrom('hush', '12', '$HUSH', '${hush}', ...'/?#&@:;= '.split(''), ' #')
  const password = fc.array(piece, { maxLength: 5 }).map((pieces) => `${pieces.join('')}hush`)
  const form = fc.constantFrom(
    'postgres://ada:PASSWORD@db/shop?prefix=a',
    'postgres://ada@db/shop?prefix=a&password=PASSWORD',
    'postgres://ada@db/shop?prefix=a&sslpassword=PASSWORD&schema=b',
    'postgres://ada@db/shop?prefix=a;password=PASSWORD',
    's3://key:PASSWORD@bucket/shop&name=a',
    's3://bucket/$SHOP?endpoint=http://key:PASSWORD@minio',
    's3://bucket/shop&secretAccessKey=PASSWORD',
  )
  await fc.assert(
    fc.property(form, password, (url, text) => {
      expect(refusalOf(url.replace('PASSWORD', () => text))?.text).not.toMatch(/hush/i)
    }),
    { seed: 1, numRuns: 2_000 },
  )
})

const mistaken = 'file:///mnt/shop&keepDays=9'
const asEnsemble = { dir: 'unused', ensemble: mistaken, secret: 'a1'.repeat(16) }
const asBackup = { dir: 'unused', ensemble: 'standalone', backup: mistaken } as const

test.each<[string, () => Promise<unknown>]>([
  ['open', () => open(asEnsemble)],
  ['open, inline', () => open({ ...asEnsemble, thread: 'inline' })],
  ['open with discover', () => open({ ...asEnsemble, ensemble: { discover: mistaken } })],
  ['open with backup', () => open(asBackup)],
  ['share', () => share(asEnsemble)],
  ['join', () => join(asEnsemble, '/shop')],
  ['join with backup', () => join(asBackup, '/shop')],
  ['join as a client', () => join({ ...asEnsemble, replica: false }, '/shop')],
  ['connectToService', () => connectToService({ ensemble: mistaken, secret: asEnsemble.secret })],
  ['checkBackup', () => checkBackup(mistaken)],
  ['listBackups', () => listBackups(mistaken)],
  ['moveBackup', () => moveBackup(mistaken, 'file:///mnt/other')],
])('%s refuses a URL with a mistake', async (_, call) => {
  await expect(Promise.resolve().then(call)).rejects.toThrow("Write 'file:///mnt/shop?keepDays=9'")
})

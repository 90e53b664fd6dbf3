/** The habits of S3's vendors, on a scripted server on loopback. `npm run suite -- bucket` has the real servers. */
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import type { Chain } from '@conclave/core/internal'
import type { Archive } from '@conclave/storage'
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { archiveOption } from '../../../src/archive/url/archive-options.ts'
import { openArchive } from '../../../src/archive/open-archive.ts'
import { temporaryFolder } from '../../workspace.ts'

type Script = (request: IncomingMessage, response: ServerResponse) => unknown

const [bytes, secret] = [Buffer.from('content'), 'the-secret-of-this-test']

beforeEach(() => {
  vi.stubEnv('AWS_ACCESS_KEY_ID', 'test')
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', secret)
  vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true')
  return () => void vi.unstubAllEnvs()
})

async function archiveAt(script: Script): Promise<Archive> {
  const server = createServer(
    (request, response) => void request.resume().on('end', () => script(request, response)),
  )
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const archive = openArchive(archiveOption(`s3://backups?endpoint=http://127.0.0.1:${port}`)!)
  onTestFinished(() => {
    archive.place.close()
    server.close()
  })
  return archive
}

const accept = (response: ServerResponse) => response.writeHead(200, { etag: '"next"' }).end()
const refuse = (response: ServerResponse, status: number, code: string, message = code) =>
  response.writeHead(status).end(`<Error><Code>${code}</Code><Message>${message}</Message></Error>`)

test.each([
  ['"current"', ['"current"', '"stale"']],
  ['current', ['"current"', 'current', 'stale']],
])(
  'a server that wants If-Match: %s gets only that form once it is known',
  async (wanted, sent) => {
    const conditions: unknown[] = []
    const { place } = await archiveAt(({ headers }, response) => {
      conditions.push(headers['if-match'])
      return headers['if-match'] === wanted
        ? accept(response)
        : refuse(response, 412, 'PreconditionFailed')
    })

    expect(await place.swap('head', bytes, '"current"')).toBe('"next"')
    expect(await place.swap('head', bytes, '"stale"')).toBeNull()
    expect(conditions).toEqual(sent)
  },
)

test('a bucket with Object Lock gets Content-MD5', async () => {
  const sums: unknown[] = []
  const { place } = await archiveAt(({ headers }, response) => {
    sums.push(headers['content-md5'])
    return headers['content-md5'] ? accept(response) : refuse(response, 400, 'MissingContentMD5')
  })

  await place.put('one', bytes)
  await place.swap('two', bytes, null)

  const sum = createHash('md5').update(bytes).digest('base64')
  expect(sums).toEqual([undefined, sum, sum])
})

test('a renewed profile is read as soon as the old key is refused', async () => {
  const profile = join(await temporaryFolder(), 'credentials')
  vi.stubEnv('AWS_ACCESS_KEY_ID', undefined)
  vi.stubEnv('AWS_SHARED_CREDENTIALS_FILE', profile)
  let valid = ''
  const renew = (key: string): void => {
    valid = key
    writeFileSync(profile, `[default]\naws_access_key_id=${key}\naws_secret_access_key=${secret}\n`)
  }
  renew('old-key')
  const { place } = await archiveAt(({ headers }, response) =>
    headers.authorization?.includes(valid)
      ? accept(response)
      : refuse(response, 403, 'InvalidAccessKeyId'),
  )
  await place.put('one', bytes)

  renew('new-key')

  await expect(place.put('two', bytes)).resolves.toBeUndefined()
})

test('an error has the words of the server, without credentials', async () => {
  const { place } = await archiveAt(({ headers }, response) =>
    refuse(
      response,
      403,
      'AccessDenied',
      `not authorized to perform: kms:Decrypt with ${secret}, ${headers.authorization}`,
    ),
  )

  await expect(place.getVersioned('head')).rejects.toThrow(
    /^access is denied: allow kms:Decrypt \(not authorized .* with …, .*Credential=….*Signature=…\)$/,
  )
})

test('a write that is throttled, and a download that breaks, are repeated', async () => {
  // The SDK itself makes three attempts.
  const faults = { writes: 3, downloads: 1 }
  const { place } = await archiveAt(({ method }, response) => {
    if (method === 'PUT')
      return (faults.writes -= 1) < 0 ? accept(response) : refuse(response, 429, 'TooManyRequests')
    if ((faults.downloads -= 1) < 0) return response.end(bytes)
    return response
      .writeHead(200, { 'content-length': 100 })
      .write('part', () => response.destroy())
  })

  await place.put('large', Buffer.alloc(100_000))
  expect(Buffer.from((await place.get('one'))!)).toEqual(bytes)
})

test.each([
  ['GLACIER_IR', true],
  ['GLACIER', false],
  ['DEEP_ARCHIVE', false],
])('a chain with a snapshot in %s is complete: %s', async (storageClass, isComplete) => {
  const chain = { id: '20270101T000000000Z-g1-00000000', end: { last: 1 } } as Chain
  const key = `chains/${chain.id}/snapshot-00000000000001-000001-last.gz`
  const object = `<Contents><Key>${key}</Key><StorageClass>${storageClass}</StorageClass></Contents>`
  const archive = await archiveAt((_, response) =>
    response.end(`<ListBucketResult>${object}</ListBucketResult>`),
  )

  expect(await archive.isComplete(chain)).toBe(isComplete)
})

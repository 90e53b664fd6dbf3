/** Retention in a hierarchical namespace, whose directories outlast their blobs, on a scripted server on loopback. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Zxid } from '@conclave/core/internal'
import { expect, onTestFinished, test, vi } from 'vitest'
import { chainIdOf, partKey } from '../../../storage/src/archive/chain-objects.ts'
import { archiveOption } from '../../src/options/archive-options.ts'
import { openArchive } from '../../src/peer/archive/open-archive.ts'

test('retention deletes the directories of expired chains, and of no others', async () => {
  const ids = [1, 2, 3, 4, 5].map((day) => chainIdOf(day * 86_400_000, 1, day))
  const [, chosen, expired, kept, begun] = ids
  const directories = new Set(ids)
  const blobs = new Set([chosen, expired, kept].map((id) => partKey(id!, 1 as Zxid, 1, true)))
  const server = createServer(({ method, url = '' }, response) => {
    const { pathname, searchParams } = new URL(url, 'http://here')
    const key = decodeURIComponent(pathname).replace('/shop/data/', '')
    if (method === 'DELETE') {
      if (!blobs.delete(key)) directories.delete(key.replace('chains/', ''))
      return void response.writeHead(202).end()
    }
    const items = searchParams.has('delimiter')
      ? [...directories].map((id) => `<BlobPrefix><Name>chains/${id}/</Name></BlobPrefix>`)
      : [...blobs]
          .filter((name) => name.startsWith(searchParams.get('prefix')!))
          .map((name) => `<Blob><Name>${name}</Name><Properties><Etag>1</Etag></Properties></Blob>`)
    response.setHeader('content-type', 'application/xml')
    response.end(`<EnumerationResults><Blobs>${items.join('')}</Blobs></EnumerationResults>`)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  vi.stubEnv('AZURE_STORAGE_ACCOUNT', 'shop').stubEnv('AZURE_STORAGE_KEY', 'dGVzdA==')
  onTestFinished(() => void (vi.unstubAllEnvs(), server.close()))
  const { port } = server.address() as AddressInfo
  const archive = openArchive(
    archiveOption(`az://shop/data?endpoint=http://127.0.0.1:${port}/shop`)!,
  )
  archive.readHead = () => Promise.resolve({ head: { chain: { id: chosen } } } as never)

  await archive.prune(Infinity)

  expect([...directories]).toEqual([chosen, kept, begun])
})

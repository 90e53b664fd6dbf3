/** Retention in a hierarchical namespace, whose directories outlast their blobs, on a scripted server on loopback. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Readable } from 'node:stream'
import type { PageEnd } from '@conclave/core/internal'
import { Archive, MemoryObjectStore } from '@conclave/storage'
import { expect, onTestFinished, test, vi } from 'vitest'
import { archiveOption } from '../../../src/archive/url/archive-options.ts'
import { openArchive } from '../../../src/archive/open-archive.ts'

test('retention deletes the directories of expired chains, and of no others', async () => {
  const place = new MemoryObjectStore()
  const ids: string[] = []
  for (const day of [1, 2, 3, 4, 5]) {
    const start = { end: { last: 1, crc: 0 } as PageEnd, generation: 1, upToMs: day * 86_400_000 }
    ids.push((await new Archive(place, () => day).uploadSnapshot(Readable.from([]), start)).id)
  }
  const [, chosen, , kept, begun] = ids
  const directories = new Set(ids)
  // The first directory was emptied earlier, and the last one has no blob yet.
  const blobs = new Set([...place.objects.keys()].slice(1, -1))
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

/** The former URL of a move that 0.10.0 has made. */
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { FolderObjectStore } from '@conclave/storage'
import { open } from 'conclave'
import { expect, test } from 'vitest'
import { openPeer, temporaryFolder } from '../workspace.ts'

test.each(['its own directory', 'an empty directory'])(
  'a replica with %s waits there, until the note is deleted',
  async (which) => {
    const [storage, dir] = [await temporaryFolder(), await temporaryFolder()]
    const options = { id: 1, ensemble: 'standalone', backup: pathToFileURL(storage).href } as const
    const first = await openPeer({ ...options, dir })
    await (await first.session()).create('/order', '1')
    await first.close()
    const note = { to: 'postgres://db.internal:5432/shop', at: new Date(0) }
    await new FolderObjectStore(storage).swap('moved', Buffer.from(JSON.stringify(note)), null)
    await using late = await open({
      ...options,
      dir: which === 'its own directory' ? dir : await temporaryFolder(),
    })

    await expect
      .poll(() => late.status().reason)
      .toMatch(/moved to postgres:\/\/db\.internal:5432\/shop \(delete the object moved/)
    expect(late.status().ready).toBe(false)
    await rm(join(storage, 'moved'), { recursive: true })
    await late.ready()
    expect(await (await late.session()).exists('/order')).toBeDefined()
  },
)

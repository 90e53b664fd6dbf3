/** A process with a bucket that ends without `close()`. The simulation has the cases with several replicas. */
import { execFile } from 'node:child_process'
import { Archive, FolderObjectStore, loadCurrent } from '@conclave/storage'
import { expect, test } from 'vitest'
import { bundled } from '../../../../test/support/processes/one-file.ts'
import { temporaryFolder } from '../workspace.ts'

const program = await bundled('packages/conclave/test/backup/exiting-program.ts')

test.each([
  ['exception', 1],
  ['exit', 7],
  ['kill', 'SIGKILL'],
])(
  'B15: the bucket has the last answered write when its process ends by %s',
  async (how, expected) => {
    const bucket = await temporaryFolder()
    const args = [program, await temporaryFolder(), bucket, how]
    const ending = await new Promise((resolve) => {
      execFile(process.execPath, args, (error) => resolve(error?.code ?? error?.signal))
    })
    const archive = new Archive(new FolderObjectStore(bucket), () => 1)
    const { head } = await archive.withTail(await archive.readHead())
    const { replica } = await loadCurrent(archive, head!)

    expect(ending).toBe(expected)
    expect(replica.tree.get('/last')).toBeDefined()
    expect([head?.isClosed, replica.sessions.size]).toEqual([false, 1])
  },
)

/** A process with a bucket that ends without `close()`. The simulation has the cases with several replicas. */
import { execFile } from 'node:child_process'
import { Archive, FolderObjectStore, loadCurrent } from '@conclave/storage'
import { expect, test } from 'vitest'
import { bundled } from '../../../../test/support/processes/one-file.ts'
import { temporaryFolder } from '../workspace.ts'

const program = await bundled('packages/conclave/test/backup/exiting-program.ts')

async function run(
  bucket: string,
  ...how: string[]
): Promise<{ code: unknown; stdout: string; stderr: string }> {
  const args = [program, await temporaryFolder(), bucket, ...how]
  return new Promise((resolve) => {
    execFile(process.execPath, args, (error, stdout, stderr) =>
      resolve({ code: error?.code, stdout, stderr }),
    )
  })
}

test.each([
  [['exception'], 1],
  [['exit'], 7],
  [['false alarm'], 7],
  [['exit', 'listens early', 'its listener exits'], 7],
])(
  '%j: the bucket has the last write, and the process keeps its code and its listeners',
  async (how, code) => {
    const bucket = await temporaryFolder()
    const { stderr, ...ending } = await run(bucket, ...how)
    const archive = new Archive(new FolderObjectStore(bucket), () => 1)
    const { head } = await archive.readHead()
    const { replica } = await loadCurrent(archive, head!)

    expect(ending).toEqual({ code, stdout: `listener ${code}\n` })
    expect(stderr.includes('Error: a bug of the shop')).toBe(how[0] === 'exception')
    expect(replica.tree.get('/last')).toBeDefined()
    expect([head?.isClosed, replica.sessions.size]).toEqual([false, 1])
  },
)

test.each(['its listener returns', 'its listener exits'])(
  'a process whose bucket fails runs its listener, waits on, and warns of its last writes: %s',
  async (then) => {
    const { stderr, ...ending } = await run(await temporaryFolder(), 'exit', 'broken bucket', then)

    expect(ending).toEqual({ code: 7, stdout: 'listener 7\nwarning\n' })
    expect(stderr).toContain('its last writes may not be backed up')
  },
)

test('a second signal does not wait for a bucket that fails', async () => {
  const { code, stdout } = await run(await temporaryFolder(), 'two signals', 'broken bucket')

  expect([code, stdout]).toEqual([130, 'listener 130\nwarning\nhurried\n'])
})

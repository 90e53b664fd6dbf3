/** What `process.exit()` leaves in the shared storage of an app that is still open. */
import { pathToFileURL } from 'node:url'
import { Archive, FolderObjectStore, loadCurrent } from '@conclave/storage'
import { expect, onTestFinished, test } from 'vitest'
import { bundled } from '../../../../test/support/processes/one-file.ts'
import { ServiceProcess } from '../../../../test/support/processes/service-process.ts'
import { temporaryFolder } from '../workspace.ts'
import { replicaOf } from './empty-loop.ts'

const program = await bundled('packages/conclave/test/stopping/exiting-program.ts')

test.each([
  { how: 'with 0', code: 0, isClosed: true, sessionCount: 0, said: /^$/ },
  { how: 'after a signal', code: 7, isClosed: true, sessionCount: 0, said: /^$/ },
  { how: 'with a handle', code: 0, isClosed: true, sessionCount: 1, said: /^$/ },
  { how: 'in a callback', code: 0, isClosed: true, sessionCount: 1, said: /end of lock import/ },
  { how: 'with 7', code: 7, isClosed: false, sessionCount: 1, said: /^$/ },
  { how: 'with a listener that fails', code: 3, isClosed: false, sessionCount: 1, said: /^$/ },
  { how: 'inline', code: 0, isClosed: false, sessionCount: 1, said: /before its inline peer/ },
])('an exit $how closes the peer: $isClosed, and leaves $sessionCount sessions', async (row) => {
  const bucket = await temporaryFolder()
  const thread = row.how === 'inline' ? 'inline' : 'worker'
  const source = JSON.stringify({ ...(await replicaOf(pathToFileURL(bucket).href)), thread })
  const command = [
    process.execPath,
    '--disable-warning=CONCLAVE_BOOTSTRAP',
    program,
    source,
    row.how,
  ]
  const service = new ServiceProcess({ command, channel: 'text' })
  onTestFinished(() => service.kill())
  const code = await service.ended
  const archive = new Archive(new FolderObjectStore(bucket), () => 1)
  const { head } = await archive.withTail(await archive.readHead())
  const { replica } = await loadCurrent(archive, head!)

  expect(service.text).toMatch(row.said)
  expect(row).toMatchObject({ code, isClosed: head?.isClosed, sessionCount: replica.sessions.size })
})

/** A signal handler of the application that calls `app.close()` does not cut the grace period of `closeOnSignals`. */
import { expect, onTestFinished, test } from 'vitest'
import { bundled } from '../../../../test/support/processes/one-file.ts'
import { ServiceProcess } from '../../../../test/support/processes/service-process.ts'
import { openPeer, temporaryFolder } from '../workspace.ts'

const program = await bundled('packages/conclave/test/stopping/graceful-program.ts')

test.each(['its own', 'a remote'])('the callback finishes in an app with %s peer', async (kind) => {
  const options = { id: 1, dir: await temporaryFolder(), ensemble: 'standalone' } as const
  if (kind === 'a remote') await (await openPeer(options)).ready()
  const source = kind === 'a remote' ? `unix:${options.dir}` : options

  const command = [
    process.execPath,
    '--disable-warning=CONCLAVE_STOPPING',
    program,
    JSON.stringify(source),
  ]
  const service = new ServiceProcess({ command, channel: 'text' })
  onTestFinished(() => service.kill())

  expect([await service.ended, service.text]).toEqual([0, 'finished\nclosed\n'])
})

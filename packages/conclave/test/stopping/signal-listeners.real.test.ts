/** With `closeOnSignals`, the application's own signal listener runs before the close begins. */
import { describe, expect, onTestFinished, test } from 'vitest'
import { bundled } from '../../../../test/support/processes/one-file.ts'
import { ServiceProcess } from '../../../../test/support/processes/service-process.ts'
import { openPeer, temporaryFolder } from '../workspace.ts'

const program = await bundled('packages/conclave/test/stopping/listening-program.ts')

describe.each(['its own', 'a remote'])('in an app with %s peer', (peer) => {
  test.each([
    ['takes a lock', 'finished'],
    ['gives the grace', 'finished'],
    ['denies the grace', 'aborted'],
  ])('a listener %s, and the callback is %s', async (kind, outcome) => {
    const options = { id: 1, dir: await temporaryFolder(), ensemble: 'standalone' } as const
    if (peer === 'a remote') await (await openPeer(options)).ready()
    const source = JSON.stringify(peer === 'a remote' ? `unix:${options.dir}` : options)

    // A slow start or stop warns, which is right on a busy machine.
    const quiet = ['WAITING', 'STOPPING'].map((code) => `--disable-warning=CONCLAVE_${code}`)
    const command = [process.execPath, ...quiet, program, source, kind]
    const service = new ServiceProcess({ command, channel: 'text' })
    onTestFinished(() => service.kill())

    expect([await service.ended, service.text]).toEqual([0, `${outcome}\n`])
  })
})

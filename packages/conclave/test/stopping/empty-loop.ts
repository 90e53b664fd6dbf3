/** Checks that a service whose listener only closes its server ends by itself, and only after its last call. */
import { expect, onTestFinished } from 'vitest'
import { freePorts } from '../../../../test/support/processes/free-ports.ts'
import { bundled } from '../../../../test/support/processes/one-file.ts'
import { ServiceProcess } from '../../../../test/support/processes/service-process.ts'
import { until } from '../../../../test/support/processes/waiting.ts'
import { temporaryFolder } from '../workspace.ts'

export const secret = 'only for this test, and long enough'

/** Returns the options of a new replica on this shared storage. */
export async function replicaOf(ensemble: string) {
  const [port = 0] = await freePorts(1)
  return { ensemble, secret, dir: await temporaryFolder(), listen: { host: '127.0.0.1', port } }
}

export async function expectEndByEmptyLoop(source: unknown): Promise<void> {
  const program = await bundled('packages/conclave/test/stopping/closing-program.ts')
  const command = [process.execPath, '--no-warnings', program, JSON.stringify(source)]
  const service = new ServiceProcess({ command, channel: 'text' })
  onTestFinished(() => service.kill())
  await until('it leads', () => service.text.includes('leads') || !service.isUp)
  service.signal('SIGTERM')

  expect([await service.ended, service.text]).toEqual([0, 'leads\nresigned\ncalled\nclosed\n'])
}

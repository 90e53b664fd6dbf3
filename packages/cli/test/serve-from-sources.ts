/** Starts the command `conclave` from the sources, and kills it at the end of the test. */
import { onTestFinished } from 'vitest'
import { bundled } from '../../../test/support/processes/one-file.ts'
import { ServiceProcess } from '../../../test/support/processes/service-process.ts'

const main = await bundled('packages/cli/src/main.ts')

export function conclave(...args: readonly string[]): ServiceProcess {
  const started = new ServiceProcess({
    command: [process.execPath, main, ...args],
    channel: 'text',
  })
  onTestFinished(() => started.signal('SIGKILL'))
  return started
}

/** Starts the command `conclave` from the sources, and kills it at the end of the test. */
import { onTestFinished } from 'vitest'
import { bundled } from '../../../test/processes/one-file.ts'
import { ServeProcess } from './serve-process.ts'

const main = await bundled('packages/cli/src/main.ts')

export function conclave(...args: readonly string[]): ServeProcess {
  const started = new ServeProcess(process.execPath, [main, ...args], {})
  onTestFinished(() => started.signal('SIGKILL'))
  return started
}

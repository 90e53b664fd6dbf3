/** Peers in workers of `node:cluster`, which share ports unless a server asks for its own. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { bundled } from '../../../../test/support/processes/one-file.ts'
import { freePorts, temporaryFolder } from '../workspace.ts'

const program = await bundled('packages/conclave/test/platform/cluster-program.ts')

test('workers of node:cluster cannot open peers at the same port', async () => {
  const ports = (await freePorts(2)).map(String)

  const run = promisify(execFile)
  const { stdout } = await run(process.execPath, [program, await temporaryFolder(), ...ports])

  expect(stdout.trim().split('\n')).toEqual(['open open', 'LISTEN_FAILED LISTEN_FAILED'])
})

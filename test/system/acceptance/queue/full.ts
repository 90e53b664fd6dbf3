/** A producer fills a queue in a container of 256 MiB. Logins and locks must keep working, and no job may be lost. */
import assert from 'node:assert/strict'
import { relative } from 'node:path'
import { Container, newVolume } from '../../../support/containers.ts'
import { root } from '../../../support/source-files.ts'
import { withBuiltPackage } from '../harness/fleet.ts'
import type { StepsOf } from '../harness/program.ts'
import type { Outcome } from './filling-replica.ts'

const deadlineMs = 300_000

/** Each job has about `jobBytes` of data. */
export function filledWith(jobBytes: number): StepsOf<unknown> {
  return async (fleet, say) => {
    const program = withBuiltPackage('test/system/acceptance/queue/filling-replica.ts')
    const container = new Container({
      project: root,
      args: ['node', '--no-warnings', relative(root, program), String(jobBytes)],
      env: { ...fleet.server.credentials, ...fleet.variables, SECRET: fleet.secret },
      volumes: { '/data': newVolume(fleet.folder) },
      memoryBytes: 256 * 2 ** 20,
    })
    const timer = setTimeout(() => void container.stop('SIGKILL'), deadlineMs)
    const code = await container.ended.finally(() => clearTimeout(timer))
    assert.equal(code, 0, `the replica has ended with ${code}: ${container.text}`)
    const { addedCount, doneCount, refusal, whileFull, failures, longestMs, peakMib } = JSON.parse(
      container.text.trimEnd().split('\n').at(-1)!,
    ) as Outcome
    say(`${addedCount} jobs of ${jobBytes} bytes fit, with a peak of ${peakMib} MiB: ${refusal}`)
    assert.deepEqual(failures, [], 'logins or locks have failed')
    assert(whileFull.login > 0 && whileFull.lock > 0, 'nothing was tried while the queue was full')
    say(
      `no login or lock has failed; ${whileFull.login} logins and ${whileFull.lock} locks came while it was full; the longest took ${longestMs} ms`,
    )
    assert.equal(doneCount, addedCount, 'the worker has not run each job once')
    say('a worker has then run each job, and there is room again')
  }
}

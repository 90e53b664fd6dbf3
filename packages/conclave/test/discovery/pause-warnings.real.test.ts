/** The warnings of a pause that outlasts the peer's store. test/simulated/formation/registry/log.deferred.test.ts has the others. */
import { recover } from 'conclave/backup'
import { expect, test, vi } from 'vitest'
import { atOnce, patience, Replicas, warningsOf } from './replicas.ts'

test('a survivor that is recovered logs its pause, the time of its last write, and the end', async () => {
  const replicas = new Replicas()
  const [survivor, ...lost] = await replicas.add(3)
  const { peer, options } = survivor!
  const beforeMs = Date.now()
  await (await peer.session()).create('/a', 'kept')
  const [paused, restarted, resumed] = ['PAUSED', 'RESTARTED', 'RESUMED'].map((name) =>
    warningsOf(`CONCLAVE_${name}`),
  )

  await Promise.all(lost.map((replica) => replicas.remove(replica, atOnce)))
  const lostMs = Date.now()
  await vi.waitFor(() => expect(paused).toHaveLength(1), patience)
  await recover({ dir: options.dir })
  await vi.waitFor(() => expect(resumed).toHaveLength(1), patience)

  const [, time = ''] = /last write that was kept is from (\S+)\./.exec(restarted![0]!) ?? []
  expect(Date.parse(time)).toSatisfy((ms: number) => ms > beforeMs - 100 && ms < lostMs + 100)
  expect(resumed![0]).toMatch(/after a pause of \d+\.\d s\. .* CONCLAVE_RESTARTED says/)
  expect(paused).toHaveLength(1)
})

/**
 * `npm run suite -- stores [--short] [names]`: each store of `conclave/stores` with its framework on three processes over HTTP,
 * through a rollout and a lost quorum. `local-…` have sessions with `read: 'local'`.
 * `scan` takes from ten million addresses. `redis-…` compare the stores with those for Redis.
 */
import assert from 'node:assert/strict'
import { runSuite, type ProgramOf } from '../harness/runner.ts'
import { comparison } from './differential/comparison.ts'
import { hostSets } from './differential/hosts.ts'
import { failuresAt, shopOf, type Version } from './flows/trial.ts'
import { localLogout, localOutage, type LocalExtent } from './local-sessions.ts'
import { rateLimits } from './rate-limits.ts'
import { Replicas } from './replicas.ts'
import type { Scanned } from './scan.ts'
import { sessions } from './sessions.ts'

interface Extent extends LocalExtent {
  readonly addressCount: number
  readonly flowCount: number
}

/** With a limit of 5, each take is worth telling, so only the pause between messages bounds the writes. */
const scan: ProgramOf<Extent> = async ({ addressCount: count }, say) => {
  const replicas = await Replicas.start('none')
  try {
    for (const limit of [100, 5]) {
      const scanned = await replicas.all[0]!.ask<Scanned>({ type: 'scan', limit, count }, 1_800_000)
      const { refusedCount, heavyCount, heavyAllowedCount, writeCount, heapMib, seconds } = scanned
      say(
        `limit ${limit}: ${count} addresses in ${seconds} s, ${writeCount} writes, at most ${heapMib} MiB of heap; the heavy key got ${heavyAllowedCount} of ${heavyCount}`,
      )
      assert.deepEqual([refusedCount, heavyAllowedCount], [0, limit])
      assert.ok(heapMib < 128, 'memory is bounded')
      assert.ok(writeCount < (limit === 5 ? 10 * seconds + 100 : 1_000), 'the writes are bounded')
    }
  } finally {
    await replicas.end()
  }
}

/** Of five replicas, two are observers. */
const flows: ProgramOf<Extent> = async ({ flowCount }, say) => {
  for (const count of [2, 3, 5]) {
    await using shop = await shopOf(Array<Version>(count).fill('current'), 5)
    for (const framework of ['express', 'fastify'] as const) {
      for (const via of ['own', 'sharer', 'client'] as const)
        assert.deepEqual(await failuresAt(shop, framework, via, flowCount), [], via)
    }
    say(`${count} replicas: none of ${6 * flowCount} flows has lost a change`)
  }
}

/** The last release leads, and then follows. */
const mixed: ProgramOf<Extent> = async ({ flowCount }, say) => {
  const orders: Version[][] = [
    ['released', 'current', 'current'],
    ['current', 'current', 'released'],
  ]
  for (const versions of orders) {
    await using shop = await shopOf(versions, 5)
    assert.deepEqual(await failuresAt(shop, 'express', 'own', flowCount), [])
    say(`${versions.join(', ')}: none of ${flowCount} flows has lost a change`)
  }
}

const cases: Record<string, ProgramOf<Extent>> = {
  'express-rate-limit': rateLimits('express-rate-limit'),
  'fastify-rate-limit': rateLimits('fastify-rate-limit'),
  'nestjs-throttler': rateLimits('nestjs-throttler'),
  'express-session': sessions('express-session'),
  'fastify-session': sessions('fastify-session'),
  'local-flows': flows,
  'local-mixed': mixed,
  'local-logout': localLogout,
  'local-outage-share': localOutage('share'),
  'local-outage-worker': localOutage('worker'),
  'local-outage-inline': localOutage('inline'),
  scan,
  ...Object.fromEntries(
    Object.entries(hostSets).map(([name, hosts]) => [`redis-${name}`, comparison(hosts)]),
  ),
  'redis-upgrade': comparison(hostSets.newest, true),
}

await runSuite(cases, {
  full: { addressCount: 10_000_000, flowCount: 200, maxStaleMs: undefined },
  short: { addressCount: 500_000, flowCount: 25, maxStaleMs: 15_000 },
})

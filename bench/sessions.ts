/**
 * `npm run bench -- sessions [flags] [parts]`: sessions with `read: 'local'`, and the memory of a quiet replica, beside the last release.
 * README.md lists the parts and their flags.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { root } from '../test/support/source-files.ts'
import { startShop, type Shop } from '../test/system/acceptance/stores/flows/shop.ts'
import { failuresAt, programOf, shopOf } from '../test/system/acceptance/stores/flows/trial.ts'
import { byTurns } from './by-turns.ts'
import { startDurableRedis } from './compare/systems/redis.ts'
import { benchDirectory, chosenParts, environment } from './harness.ts'
import type { TimedRequest } from './sessions-replica.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    flows: { type: 'string', default: '1000' },
    turns: { type: 'string', default: '10' },
    writes: { type: 'string', default: '240000' },
    beside: { type: 'string', multiple: true, default: [] },
  },
})
const versions = ['released', 'current'] as const

async function flows(): Promise<void> {
  const count = Number(values.flows)
  for (const delayMs of [0, 5]) {
    for (const version of versions) {
      await using shop = await shopOf([version, version], delayMs)
      for (const framework of ['express', 'fastify'] as const) {
        const failed = await failuresAt(shop, framework, 'own', count)
        const kinds = [...new Set(failed)].map(
          (kind) => `; ${kind} ${failed.filter((one) => one === kind).length}`,
        )
        console.log(
          `failed flows, links of ${delayMs} ms, ${version}, ${framework}: ${failed.length} of ${count}${kinds.join('')}`,
        )
      }
    }
  }
}

async function timedShop(version: (typeof versions)[number], count: number) {
  const program = await programOf('bench/sessions-replica.ts', version)
  return startShop<TimedRequest>(Array<string>(count).fill(program))
}

function ask(shop: Shop<TimedRequest>, at: number, request: TimedRequest): Promise<number[]> {
  return shop.replicas[at]?.ask(request) ?? Promise.reject(new Error(`no replica ${at}`))
}

async function reads(): Promise<void> {
  const endings: (() => Promise<unknown>)[] = []
  await using old = await timedShop('released', 2)
  await using current = await timedShop('current', 2)
  const { port } = await startDurableRedis(endings)
  const [oldMs = NaN, currentMs = NaN, redisMs = NaN] = await byTurns(Number(values.turns), [
    () => ask(old, 1, { type: 'reads', count: 100 }),
    () => ask(current, 1, { type: 'reads', count: 100 }),
    () => ask(current, 1, { type: 'redis-reads', count: 100, port }),
  ]).finally(() => Promise.all(endings.map((end) => end())))
  const cell = (ms: number): string =>
    `${ms.toFixed(3)} ms, ${(ms / redisMs).toFixed(2)} times Redis`
  console.log(
    `a read at 100 a second: released ${cell(oldMs)}; current ${cell(currentMs)}; Redis ${redisMs.toFixed(3)} ms`,
  )
}

async function saves(): Promise<void> {
  for (const count of [2, 3]) {
    await using old = await timedShop('released', count)
    await using current = await timedShop('current', count)
    for (const [at, role] of ['leader', 'follower'].entries()) {
      const [oldMs = NaN, currentMs = NaN] = await byTurns(
        Number(values.turns),
        [old, current].map((shop) => () => ask(shop, at, { type: 'saves', count: 200 })),
      )
      console.log(
        `a save on the ${role} of ${count}: released ${oldMs.toFixed(3)} ms, current ${currentMs.toFixed(3)} ms, ratio ${(currentMs / oldMs).toFixed(2)}`,
      )
    }
  }
}

/**
 * Plain JavaScript on the built package, because a loader would take more memory than the peer. Garbage makes the
 * memory swing by tens of MiB, so the inspector first collects it in every thread.
 */
const writer = `
  const [dir, ...counts] = JSON.parse(process.argv[1])
  const { setTimeout: sleep } = require('node:timers/promises')
  const anonymous = () => /RssAnon:\\s+(\\d+)/.exec(require('fs').readFileSync('/proc/self/status', 'utf8'))[1] / 1024
  async function collect() {
    const inspector = new (require('node:inspector').Session)()
    const method = 'HeapProfiler.collectGarbage'
    inspector.connect()
    inspector.on('NodeWorker.attachedToWorker', ({ params: { sessionId } }) =>
      inspector.post('NodeWorker.sendMessageToWorker', { sessionId, message: JSON.stringify({ id: 1, method }) }))
    inspector.post('NodeWorker.enable', { waitForDebuggerOnStart: false })
    inspector.post(method)
    await sleep(5000)
    inspector.disconnect()
  }
  require('conclave/recipes').join({ dir, ensemble: 'standalone' }, '/shop').then(async (app) => {
    const map = app.map('keys')
    let total = 0
    for (const count of counts) {
      for (let left = count; left > 0; left -= 1) await map.set('key-' + (left % 200), 'x'.repeat(100))
      const before = anonymous()
      await collect()
      console.log(process.cwd() + ', after ' + (total += count) + ' writes: ' + anonymous().toFixed(1) + ' MiB of anonymous memory, ' + before.toFixed(1) + ' before the collection')
    }
    await app.close()
  })`

async function memory(): Promise<void> {
  const quarters = Array<number>(4).fill(Number(values.writes) / 4)
  // These are no timings, so the checkouts run side by side.
  const runs = [root, ...values.beside.map((one) => resolve(one))].map((cwd) => {
    const dir = mkdtempSync(join(benchDirectory(), 'quiet-'))
    const args = ['--eval', writer, JSON.stringify([dir, 24_000, ...quarters])]
    return once(spawn(process.execPath, args, { cwd, stdio: 'inherit' }), 'exit')
  })
  await Promise.all(runs)
}

const parts: Record<string, () => Promise<void>> = { flows, reads, saves, memory }
try {
  console.log(Object.values(environment()).join('; '))
  for (const part of chosenParts(parts, positionals)) await part()
} finally {
  rmSync(benchDirectory(), { recursive: true, force: true, maxRetries: 5 })
}

/**
 * `npm run bench -- operating [together] [apart] [--jobs 80000] [--rounds 5]`: what an operator's reads of a full queue take, and
 * for how long they hold up another call of the same process. All jobs have failed, which makes them as large as they get.
 */
import { rm } from 'node:fs/promises'
import { parseArgs } from 'node:util'
import { open, type Peer } from 'conclave'
import { dashboard } from 'conclave/dashboard'
import { join, type App, type Queue } from 'conclave/recipes'
import { sleep, until } from '../test/support/processes/waiting.ts'
import { benchDirectory, chosenParts, median } from './harness.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    jobs: { type: 'string', default: '80000' },
    rounds: { type: 'string', default: '5' },
  },
})
const [jobCount, roundCount] = [Number(values.jobs), Number(values.rounds)]
const jobsPerAdd = 1_000
const layouts = {
  together: { title: 'added together', isApart: false },
  apart: { title: 'added one at a time', isApart: true },
}

/** With `isApart`, no two jobs share a znode. */
async function fill(queue: Queue, isApart: boolean): Promise<void> {
  let count = 0
  const worker = queue.work(
    ({ id, fatal }) => {
      count += 1
      const isRare = id === 'order-0'
      throw fatal(isRare ? new TypeError('no template') : new Error(`no mailbox for ${id}`))
    },
    { concurrency: 500 },
  )
  for (let from = 0; from < jobCount; from += jobsPerAdd) {
    const jobs = Array.from({ length: jobsPerAdd }, (_, at) => ({
      data: 'x'.repeat(200),
      id: `order-${from + at}`,
      priority: isApart ? at : 0,
    }))
    await queue.addAll(jobs, { timeoutMs: 120_000 })
    await until('the jobs have run', () => count === from + jobsPerAdd)
  }
  await worker.stop()
}

/** Opens a new dashboard, which has nothing cached, and asks until the page of the queue has its jobs. */
async function firstPage(peer: Peer): Promise<void> {
  const pages = dashboard(peer, { authorize: () => true })
  const address = 'http://localhost/?queue=%2Fshop%2Fqueues%2Fmails'
  for (let text = ''; !text.includes(`order-${jobCount - 1}`);) {
    text = await (await pages.fetch(new Request(address))).text()
    if (text.includes('notice bad')) throw new Error(text)
  }
}

/** Returns how long `read` takes, its CPU time in all threads, and the longest of the map's reads meanwhile. */
async function measure(app: App, read: () => Promise<unknown>): Promise<number[]> {
  const run = { isOver: false, longestMs: 0 }
  const other = async (): Promise<void> => {
    while (!run.isOver) {
      // The pause counts too, because a blocked event loop delays its end.
      const beganMs = performance.now()
      await sleep(5)
      await app.map('other').get('key')
      run.longestMs = Math.max(run.longestMs, performance.now() - beganMs - 5)
    }
  }
  const [others, beganMs, before] = [other(), performance.now(), process.cpuUsage()]
  await read()
  const [tookMs, { user, system }] = [performance.now() - beganMs, process.cpuUsage(before)]
  run.isOver = true
  await others
  return [tookMs, (user + system) / 1_000, run.longestMs]
}

for (const { title, isApart } of chosenParts(layouts, positionals)) {
  const dir = benchDirectory()
  try {
    await using peer = await open({ id: 1, dir, ensemble: 'standalone' })
    await using app = await join(peer, '/shop', { onError: () => undefined })
    const queue = app.queue('mails', { maxBytes: 2 ** 30 })
    await app.map('other').set('key', 1)
    await fill(queue, isApart)
    // Let the snapshot of these writes end.
    await sleep(10_000)
    const rare = (await queue.errors()).at(-1)?.id
    const reads = {
      'a page of the newest': () => queue.list({ order: 'newest', limit: 25 }),
      'a search by id': () => queue.get(`order-${jobCount / 2}`),
      'the grouped errors': () => queue.errors(),
      'the newest with an error that only the oldest has': () =>
        queue.list({ order: 'newest', error: rare }),
      "the dashboard's page, uncached": () => firstPage(peer),
    }
    console.log(`\n| ${jobCount} jobs, ${title} | time | CPU | longest other call |`)
    console.log('|---|--:|--:|--:|')
    for (const [name, read] of Object.entries(reads)) {
      const rounds: number[][] = []
      while (rounds.length < roundCount) rounds.push(await measure(app, read))
      const figures = [0, 1, 2].map((at) => median(rounds.map((one) => one[at] ?? NaN)))
      console.log(`| ${name} | ${figures.map((ms) => `${ms.toFixed(0)} ms`).join(' | ')} |`)
    }
  } finally {
    await rm(dir, { recursive: true, force: true })
  }
}

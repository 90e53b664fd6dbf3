/** Measures what a backlog costs the dashboard: the CPU time of its process, with the peer's thread, for one uncached page. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { open, type Peer } from 'conclave'
import { dashboard } from 'conclave/dashboard'
import { join } from 'conclave/recipes'
import { sleep } from '../../support/processes/waiting.ts'

const jobCounts = [50_000, 500_000]
const jobsPerAdd = 5_000
const sampleCount = 5
const overviewQuery = '?part=main'
const queueQuery = '?part=main&queue=%2Fshop%2Fqueues%2Fmails'

/** Prints the medians. With `isScattered`, no two jobs share a znode, as if they had come one at a time. */
export async function measureQueue(
  isScattered: boolean,
  say: (line: string) => void,
): Promise<void> {
  const dir = await mkdtemp(joinPath(tmpdir(), 'conclave-dashboard-'))
  try {
    await using peer = await open({ id: 1, dir, ensemble: 'standalone' })
    await using app = await join(peer, '/shop')
    const mails = app.queue('mails', { maxBytes: 2 ** 30 })
    await mails.pause()
    let count = 0
    for (const jobCount of jobCounts) {
      for (; count < jobCount; count += jobsPerAdd) {
        const jobOf = (_: unknown, at: number) => ({
          data: 'x'.repeat(200),
          priority: isScattered ? at : 0,
        })
        await mails.addAll(Array.from({ length: jobsPerAdd }, jobOf))
      }
      // Let the snapshot of these writes end.
      await sleep(10_000)
      const samples: (readonly number[])[] = []
      while (samples.length < sampleCount) samples.push(await cpuMsOfPages(peer, jobCount))
      const [overviewMs, queueMs] = [0, 1].map(
        (page) => samples.map((one) => one[page]!).sort((a, b) => a - b)[sampleCount >> 1],
      )
      say(
        `${jobCount} jobs${isScattered ? ', scattered' : ''}: ${overviewMs} ms for the overview, ${queueMs} ms for the queue's page`,
      )
    }
  } finally {
    await rm(dir, { recursive: true, force: true })
  }
}

async function cpuMsOfPages(peer: Peer, jobCount: number): Promise<number[]> {
  const pages = dashboard(peer, { authorize: () => true })
  const times: number[] = []
  for (const query of [overviewQuery, queueQuery]) {
    const before = process.cpuUsage()
    for (let text = ''; !text.includes(jobCount.toLocaleString('en'));) {
      text = await (await pages.fetch(new Request(`http://localhost/${query}`))).text()
      if (text.includes('notice bad')) throw new Error(text)
    }
    const { user, system } = process.cpuUsage(before)
    times.push(Math.round((user + system) / 1_000))
  }
  return times
}

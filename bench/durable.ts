/**
 * `npm run bench -- durable [--seconds 600] [--runs 5] [idle] [callers] [database-growth]`: what writes cost on MinIO, and how
 * they grow PostgreSQL. `--seconds` is the duration of the last two. Needs a build, root, iproute2 and `minio`.
 * The default history fills after about 5,000 s, one of `--keep-days 0.005` after 1,500 s.
 */
import assert from 'node:assert/strict'
import { parseArgs } from 'node:util'
import { HeadObjectCommand } from '@aws-sdk/client-s3'
import { nowMs, sleep, until } from '../test/support/processes/waiting.ts'
import { s3ClientOf } from '../test/system/acceptance/bucket/s3-servers.ts'
import type { Cloud } from '../test/system/acceptance/bucket/server.ts'
import { bucketName as Bucket } from '../test/system/acceptance/bucket/vendor.ts'
import { Fleet, withBuiltPackage } from '../test/system/acceptance/registry/fleet.ts'
import { seconds } from '../test/system/acceptance/registry/history.ts'
import type { Request, Span } from './durable-replica.ts'
import { runParts } from './fleet-parts.ts'
import { median } from './harness.ts'
import { Latencies } from './latencies.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seconds: { type: 'string', default: '600' },
    runs: { type: 'string', default: '5' },
    'keep-days': { type: 'string' },
  },
})
const [durationMs, runCount] = [1_000 * Number(values.seconds), Number(values.runs)]
const { 'keep-days': keepDays, ...counts } = values
const callerCounts = [334, 333, 333]
const snapshotMebibytes = 50
const program = withBuiltPackage('bench/durable-replica.ts')

const lengthOf = ([fromMs, toMs]: Span): number => toMs - fromMs
const isPut = (request: string): boolean => request.startsWith('PUT ')
const ask = <Answer = Span>(fleet: Fleet, id: number, request: Request): Promise<Answer> =>
  fleet.ask(id, request, durationMs + 120_000)

/** `work` gets the replicas, the leader first. */
function withReplicas<T>(
  count: number,
  work: (fleet: Fleet, ids: number[]) => Promise<T>,
  kind?: Cloud,
): Promise<T> {
  return Fleet.run(
    'ipv4',
    async (fleet) => {
      fleet.program = program
      if (kind === 'postgres' && keepDays !== undefined)
        fleet.variables = { ENSEMBLE: `${fleet.variables.ENSEMBLE}?conclave.keepDays=${keepDays}` }
      await fleet.start(count)
      return work(fleet, await fleet.settled())
    },
    kind,
  )
}

/** Both take turns in one process, and each follows a pause. The first pair only warms up. */
async function idle(): Promise<void> {
  for (const count of [1, 3]) {
    await withReplicas(count, async (fleet, ids) => {
      const timesMs = { durable: [] as number[], 'two-puts': [] as number[] }
      while (timesMs.durable.length <= 5 * runCount) {
        for (const request of ['durable', 'two-puts'] as const) {
          await sleep(1_500)
          timesMs[request].push(lengthOf(await ask(fleet, ids.at(-1) ?? 0, request)))
        }
      }
      const [durableMs = NaN, bareMs = NaN] = Object.values(timesMs).map((all) =>
        median(all.slice(1)),
      )
      console.log(
        `${count === 1 ? 'the only replica' : 'a follower of three'}, idle: one durable ${durableMs.toFixed(1)} ms, two bare PUTs ${bareMs.toFixed(1)} ms, ${(durableMs / bareMs).toFixed(2)} times as long (medians of ${5 * runCount})`,
      )
    })
  }
}

function describeCalls(spans: readonly Span[]): string {
  const latencies = new Latencies()
  for (const span of spans) latencies.add(lengthOf(span))
  const { p50Ms, p99Ms } = latencies.percentiles()
  const maxMs = spans.reduce((max, span) => Math.max(max, lengthOf(span)), 0)
  return `${spans.length} calls, p50 ${seconds(p50Ms)}, p99 ${seconds(p99Ms)}, at most ${seconds(maxMs)}`
}

/** Rewrites the data until the leader uploads a snapshot. Returns its size in the bucket, and the time of its PUTs. */
async function causeSnapshot(
  fleet: Fleet,
  id: number,
  untilMs: number,
): Promise<{ readonly mebibytes: number; readonly span: Span }> {
  const uploads = new Map<string, number>()
  fleet.relay.onRequest = (request) => {
    const key = /^PUT \/[^/]+\/([^?]+\/snapshot-[^?]+)/.exec(request)?.[1]
    if (key !== undefined) uploads.set(key, nowMs())
  }
  for (let at = 0; uploads.size === 0 && nowMs() < untilMs; at += 1)
    await Promise.all([ask(fleet, id, { mebibyte: at % snapshotMebibytes }), sleep(500)])
  const isComplete = (): boolean => [...uploads.keys()].some((key) => key.endsWith('-last.gz'))
  await until(
    'a snapshot is uploaded during the run; try more --seconds',
    isComplete,
    untilMs - nowMs(),
  )
  fleet.relay.onRequest = undefined
  const client = s3ClientOf(fleet.server.endpoint)
  let bytes = 0
  for (const Key of uploads.keys()) {
    await until(`the bucket has ${Key}`, async () => {
      const object = await client.send(new HeadObjectCommand({ Bucket, Key })).catch(() => null)
      bytes += object?.ContentLength ?? 0
      return object !== null
    })
  }
  return { mebibytes: bytes / 2 ** 20, span: [Math.min(...uploads.values()), nowMs()] }
}

function callers(): Promise<void> {
  return withReplicas(callerCounts.length, async (fleet, ids) => {
    const [[leader = 0], { requests }] = [ids, fleet.relay]
    for (let mebibyte = 0; mebibyte < snapshotMebibytes; mebibyte += 1)
      await ask(fleet, leader, { mebibyte })
    await ask(fleet, leader, 'durable')
    // A snapshot that has begun meanwhile must not count.
    do {
      requests.length = 0
      await sleep(5_000)
    } while (requests.some((one) => one.includes('/snapshot-')))
    requests.length = 0
    const begunMs = nowMs()
    const untilMs = begunMs + durationMs
    const [{ mebibytes, span }, ...answers] = await Promise.all([
      causeSnapshot(fleet, leader, untilMs),
      ...ids.map((id, at) =>
        ask<Span[]>(fleet, id, { callerCount: callerCounts[at] ?? 0, untilMs }),
      ),
    ])
    const [spans, tookMs, putCount] = [
      answers.flat(),
      nowMs() - begunMs,
      requests.filter(isPut).length,
    ]
    console.log(`1,000 callers on three replicas for ${seconds(tookMs)}: ${describeCalls(spans)}`)
    const partCount = requests.filter((one) => isPut(one) && one.includes('/snapshot-')).length
    console.log(
      `  ${((1_000 * putCount) / tookMs).toFixed(2)} PUTs a second: ${putCount}, of which ${partCount} are parts of snapshots`,
    )
    const beside = spans.filter(([fromMs, toMs]) => toMs >= span[0] && fromMs <= span[1])
    console.log(
      `  while a snapshot of ${mebibytes.toFixed(1)} MiB is uploaded, in ${seconds(lengthOf(span))}: ${describeCalls(beside)}`,
    )
    assert(mebibytes >= snapshotMebibytes, 'the snapshot is too small')
  })
}

function onDatabase<T>(work: (fleet: Fleet, ids: number[]) => Promise<T>): Promise<T> {
  return withReplicas(3, work, 'postgres')
}

/** The WAL includes what PostgreSQL writes by itself, and the full pages after each checkpoint. */
async function databaseGrowth(): Promise<void> {
  const sizes = `SELECT pg_current_wal_lsn() - '0/0' AS wal, pg_total_relation_size('conclave.objects') AS total`
  const lines = [0, 20].map((writesPerSecond) =>
    onDatabase(async (fleet, [, follower = 0]) => {
      if (writesPerSecond > 0) await ask(fleet, follower, { writesPerSecond })
      const samples: { readonly wal: string; readonly total: string }[] = []
      while (samples.length <= 10) {
        await sleep(samples.length === 0 ? 15_000 : durationMs / 10)
        samples.push(...(await fleet.server.postgres.query<(typeof samples)[0]>(sizes, Bucket)))
      }
      const walBytes = Number(samples.at(-1)?.wal) - Number(samples[0]?.wal)
      const table = samples.map(({ total }) => (Number(total) / 1e6).toFixed(2)).join(', ')
      return `PostgreSQL, ${writesPerSecond} writes a second for ${seconds(durationMs)}: ${((walBytes / 1e6) * (86_400_000 / durationMs)).toFixed(1)} MB of WAL a day; the table has ${table} MB`
    }),
  )
  console.log((await Promise.all(lines)).join('\n'))
}

const parts = { idle, callers, 'database-growth': databaseGrowth }
await runParts(parts, positionals, counts)

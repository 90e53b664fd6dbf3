/** The machine checks of `conclave doctor`: disk, Node.js version, open file limit and event loop delay. */
import { randomBytes } from 'node:crypto'
import { open, readdir, rm, stat, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { setTimeout } from 'node:timers/promises'
import type { PeerDirectory } from '../../directory/peer-directory.ts'
import { nowMs } from '../../frame/clock.ts'
import type { Limits } from '../../frame/command.ts'
import { minNodeVersion, versionNumber } from '../../frame/node-version.ts'
import { atLeast, atMost, tenths, type Finding } from './finding.ts'

const syncCount = 50
const pageBytes = 4_096
/** Time budget for the fsync test. A slow disk yields fewer samples. */
const syncBudgetMs = 2_000
const maxSyncMs = 20
/** Required spare disk space. The log retains up to half of this for a peer that is catching up. */
const reserveBytes = 1e9

/** Measures the disk. Rejects if the directory is missing or cannot be written to. */
export async function diskFindings(dir: string): Promise<readonly Finding[]> {
  const times = await syncTimesIn(dir)
  times.sort((a, b) => a - b)
  const { bavail, bsize } = await statfs(dir)
  // A peer that receives a snapshot writes it next to the current one.
  const neededBytes = (await sizeOf(dir)) + reserveBytes
  return [
    atMost(maxSyncMs, {
      check: 'fsync, 90 % within',
      value: tenths(times[Math.floor(times.length * 0.9)] ?? 0),
      unit: 'ms',
      remedy:
        'each write waits for it: put the directory on a local SSD that no busy program shares',
    }),
    atLeast(neededBytes, {
      check: 'free disk space',
      value: bavail * bsize,
      unit: 'bytes',
      remedy: 'free some, or move the directory to a larger disk: a peer stops when it is full',
    }),
  ]
}

/** Measures fsync times with the log's access pattern: sequential writes into a preallocated file. */
async function syncTimesIn(dir: string): Promise<number[]> {
  const path = join(dir, `doctor-${randomBytes(4).toString('hex')}.tmp`)
  const file = await open(path, 'wx', 0o600)
  const times: number[] = []
  try {
    // Unlink now, so that a kill leaves no file behind. On Windows, removal has to wait until the end.
    await rm(path).catch(() => undefined)
    await file.write(new Uint8Array(syncCount * pageBytes))
    await file.sync()
    const page = new Uint8Array(pageBytes).fill(1)
    const beginMs = nowMs()
    while (times.length < syncCount && nowMs() - beginMs < syncBudgetMs) {
      const writtenMs = nowMs()
      await file.write(page, 0, pageBytes, times.length * pageBytes)
      await file.datasync()
      times.push(nowMs() - writtenMs)
    }
  } finally {
    await file.close()
    await rm(path, { force: true })
  }
  return times
}

async function sizeOf(dir: string): Promise<number> {
  let bytes = 0
  for (const entry of await readdir(dir, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue
    // A running peer deletes old files.
    const found = await stat(join(entry.parentPath, entry.name)).catch(() => undefined)
    bytes += found?.size ?? 0
  }
  return bytes
}

/** Every client, peer connection and data file needs a file descriptor. */
const minFiles = 4_096
/** One heartbeat interval. A peer that stalls much longer is considered failed. */
const maxDelayMs = 100

/** Metrics of a process; `undefined` where unavailable. */
interface ProcessMetrics {
  readonly version: string | undefined
  readonly maxFiles: number | undefined
  readonly delayMs: number | undefined
}

/** Checks the process of the peer that runs in `directory`. Without one, checks this process as a stand-in. */
export async function processFindings(
  directory: PeerDirectory | undefined,
  limits: Limits,
): Promise<readonly Finding[]> {
  const { version, maxFiles, delayMs } =
    directory === undefined ? await ownMetrics() : await metricsOf(directory, limits)
  const findings: Finding[] = []
  if (version !== undefined) {
    const remedy = 'install a newer version of Node.js'
    const measured = {
      check: 'Node.js',
      value: versionNumber(version),
      unit: 'version',
      remedy,
    } as const
    findings.push(atLeast(minNodeVersion, measured))
  }
  if (maxFiles !== undefined) {
    const remedy = 'raise it with LimitNOFILE= of systemd, --ulimit of Docker, or ulimit -n'
    const measured = { check: 'open files', value: maxFiles, unit: 'files', remedy } as const
    findings.push(atLeast(minFiles, measured))
  }
  if (delayMs !== undefined) {
    const remedy =
      'allow the process more CPU time, and let no inline peer share its thread with long work'
    const check = 'event loop delay, 99 % within'
    findings.push(atMost(maxDelayMs, { check, value: delayMs, unit: 'ms', remedy }))
  }
  return findings
}

const samplingMs = 1_000
const resolutionMs = 10

async function ownMetrics(): Promise<ProcessMetrics> {
  const histogram = monitorEventLoopDelay({ resolution: resolutionMs })
  histogram.enable()
  await setTimeout(samplingMs)
  histogram.disable()
  // The histogram records the time between timer ticks, so subtract their interval.
  const delayMs = Math.max(0, histogram.percentile(99) / 1e6 - resolutionMs)
  return { version: process.version, maxFiles: openFilesLimit(), delayMs: tenths(delayMs) }
}

function openFilesLimit(): number | undefined {
  const { userLimits } = process.report.getReport() as {
    readonly userLimits?: { readonly open_files?: { readonly soft: number | 'unlimited' } }
  }
  const soft = userLimits?.open_files?.soft
  return soft === 'unlimited' ? Number.MAX_SAFE_INTEGER : soft
}

async function metricsOf(directory: PeerDirectory, limits: Limits): Promise<ProcessMetrics> {
  const environment = (await directory.ask({ path: '/commands/environment', ...limits })) as {
    readonly 'node.version'?: string
  }
  const monitor = (await directory.ask({ path: '/commands/monitor', ...limits })) as {
    readonly max_file_descriptor_count?: number
  }
  const peerDelay = async (): Promise<number | undefined> =>
    delayIn(await directory.text({ path: '/metrics', ...limits }))
  return {
    version: environment['node.version'],
    maxFiles: monitor.max_file_descriptor_count,
    // An idle peer samples once a second, so retry if it has just started.
    delayMs: (await peerDelay()) ?? (await setTimeout(2 * samplingMs).then(peerDelay)),
  }
}

/** Estimates the p99 event loop delay, in ms, from the Prometheus histogram. */
export function delayIn(metrics: string): number | undefined {
  const samples = metrics.matchAll(
    /^conclave_eventloop_delay_seconds_bucket\{.*le="(.+)"\} (\d+)$/gm,
  )
  const buckets = Array.from(samples, ([, bound, count]) => [Number(bound), Number(count)] as const)
  const total = buckets.at(-1)?.[1] ?? 0
  if (total === 0) return undefined
  // If the p99 is in the bucket `+Inf`, report the highest bound, as Prometheus does.
  const bounded = buckets.slice(0, -1)
  const [seconds = 0] = bounded.find(([, count]) => count >= 0.99 * total) ?? bounded.at(-1) ?? []
  return seconds * 1_000
}

/**
 * Reads the memory limit of this process's container, and how much of it the kernel cannot reclaim. Without a limit,
 * there is nothing to read.
 */
import { readFileSync } from 'node:fs'
import { totalmem } from 'node:os'

export interface ContainerMemory {
  readonly limitBytes: number
  /** The anonymous memory of all processes of the container, and their files in memory. Excludes the page cache. */
  readonly usedBytes: number
}

/** What is read from the system. */
export interface MemorySystem {
  /** Returns the text of a file, or `undefined`. */
  read(path: string): string | undefined
  readonly totalBytes: number
  /** The limit that Node.js has found, or 0, or `undefined` in Node 20. It can be a soft limit, which kills nobody. */
  constrainedBytes(): number
  residentBytes(): number
}

const versions = [
  { root: '/sys/fs/cgroup', group: /^0::(.*)$/m, limit: 'memory.max', used: ['anon', 'shmem'] },
  {
    root: '/sys/fs/cgroup/memory',
    group: /^\d+:memory:(.*)$/m,
    limit: 'memory.limit_in_bytes',
    used: ['total_rss', 'total_shmem'],
  },
] as const

/** Returns a function that measures the container, or `undefined` if the process has no memory limit. */
export function containerMemory(system = thisSystem()): (() => ContainerMemory) | undefined {
  const isLimit = (bytes: number): boolean => bytes > 0 && bytes < system.totalBytes
  const groups = system.read('/proc/self/cgroup') ?? ''
  for (const { root, group, limit, used } of versions) {
    // Inside most containers, the own group is mounted as the root.
    for (const directory of [`${root}${group.exec(groups)?.[1] ?? ''}`, root]) {
      const text = system.read(`${directory}/${limit}`)
      if (text === undefined) continue
      if (!isLimit(Number(text))) return undefined
      return () => {
        // Kubernetes can change the limit of a running container.
        const limitBytes = Number(system.read(`${directory}/${limit}`))
        const usedBytes = sumOf(system.read(`${directory}/memory.stat`), used) ?? ownBytes(system)
        return { limitBytes: isLimit(limitBytes) ? limitBytes : system.totalBytes, usedBytes }
      }
    }
  }
  const limitBytes = system.constrainedBytes()
  return isLimit(limitBytes) ? () => ({ limitBytes, usedBytes: ownBytes(system) }) : undefined
}

/** Adds up the named lines of `memory.stat`. Returns `undefined` if the first one is missing. */
function sumOf(stat: string | undefined, names: readonly [string, string]): number | undefined {
  const [anonymous, shared] = names.map(
    (name) => new RegExp(`^${name} (\\d+)$`, 'm').exec(stat ?? '')?.[1],
  )
  return anonymous === undefined ? undefined : Number(anonymous) + Number(shared ?? 0)
}

function ownBytes(system: MemorySystem): number {
  const kib = /^RssAnon:\s+(\d+)/m.exec(system.read('/proc/self/status') ?? '')?.[1]
  return kib === undefined ? system.residentBytes() : Number(kib) * 1024
}

function thisSystem(): MemorySystem {
  // Deno asks for a permission before each of these.
  const isReadable = process.platform === 'linux' && !('Deno' in globalThis)
  return {
    read(path) {
      try {
        return isReadable ? readFileSync(path, 'latin1') : undefined
      } catch {
        return undefined
      }
    },
    totalBytes: isReadable ? totalmem() : 0,
    constrainedBytes: () => (isReadable ? process.constrainedMemory() : 0),
    residentBytes: () => process.memoryUsage.rss(),
  }
}

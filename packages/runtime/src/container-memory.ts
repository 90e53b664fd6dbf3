/**
 * Reads the memory limits of this process, and how much of each the kernel cannot reclaim: that of its container, and
 * those that it shares with others.
 */
import { readFileSync } from 'node:fs'
import { totalmem } from 'node:os'
import { posix } from 'node:path'

export interface ContainerMemory {
  readonly limitBytes: number
  /** The anonymous memory of all processes of the container, and their files in memory. Excludes the page cache. */
  readonly usedBytes: number
}

/** A limit that other containers or programs use too. */
export interface SharedMemory extends ContainerMemory {
  readonly scope: 'parent cgroup' | 'machine'
}

/** What is read from the system. */
export interface MemorySystem {
  /** Returns the text of a file, or `undefined`. */
  read(path: string): string | undefined
  readonly totalBytes: number
  /** The limit that Node.js has found, or 0. It can be a soft limit, which kills nobody. */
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

type Cgroup = (typeof versions)[number] & { readonly directory: string }

let declaredBytes: number | undefined

/** Records the option `maxMemoryBytes` for `processMemory`. The last peer that this thread has opened or shared decides. */
export function declareMemoryLimit(bytes: number | undefined): void {
  declaredBytes = bytes
}

/** Like `containerMemory`, for code that serves the whole process, and so has no peer's options. */
export function processMemory(): (() => ContainerMemory) | undefined {
  return containerMemory(declaredBytes)
}

/**
 * Returns a function that measures the container, or `undefined` if it has no memory limit of its own, and none is
 * given. A given limit cannot raise one of the system.
 */
export function containerMemory(
  givenBytes: number | undefined,
  system = thisSystem(),
): (() => ContainerMemory) | undefined {
  const cgroup = ownCgroupOf(system)
  const found = foundMemory(cgroup, system)
  if (givenBytes === undefined) return found
  const maxBytes = Math.min(givenBytes, ...sharedMemory(system)().map((one) => one.limitBytes))
  // A cgroup without a limit that uses far more is not what the option means. It may be a login session.
  const counted = usedBytesOf(cgroup, system) - ownBytes(system) < maxBytes ? cgroup : undefined
  return () => {
    const { limitBytes = maxBytes, usedBytes = usedBytesOf(counted, system) } = found?.() ?? {}
    return { limitBytes: Math.min(limitBytes, maxBytes), usedBytes }
  }
}

/** Returns a function that measures the cgroups above the container that have a limit, and the machine. */
export function sharedMemory(system = thisSystem()): () => SharedMemory[] {
  const own = ownCgroupOf(system)
  const limited = ancestorsOf(own).filter((one) => limitOf(one, system) !== undefined)
  const parent = (cgroup: Cgroup, limitBytes: number | undefined): SharedMemory[] =>
    limitBytes === undefined
      ? []
      : [{ scope: 'parent cgroup', limitBytes, usedBytes: usedBytesOf(cgroup, system) }]
  return () => [
    ...limited.flatMap((one) => parent(one, limitOf(one, system))),
    ...(own === undefined ? [] : parent(own, inheritedLimitOf(own, system))),
    ...machineMemory(system),
  ]
}

function foundMemory(
  cgroup: Cgroup | undefined,
  system: MemorySystem,
): (() => ContainerMemory) | undefined {
  if (cgroup === undefined || system.read(`${cgroup.directory}/${cgroup.limit}`) === undefined) {
    const limitBytes = asLimit(system.constrainedBytes(), system)
    return limitBytes === undefined
      ? undefined
      : () => ({ limitBytes, usedBytes: ownBytes(system) })
  }
  if (limitOf(cgroup, system) === undefined) return undefined
  // Kubernetes can change the limit of a running container.
  return () => ({
    limitBytes: limitOf(cgroup, system) ?? system.totalBytes,
    usedBytes: usedBytesOf(cgroup, system),
  })
}

function ownCgroupOf(system: MemorySystem): Cgroup | undefined {
  const groups = system.read('/proc/self/cgroup') ?? ''
  // Inside most containers, the own group is mounted as the root.
  const candidates = versions.flatMap((version) =>
    [version.group.exec(groups)?.[1] ?? '', ''].map((path) => ({
      ...version,
      directory: `${version.root}${path}`.replace(/\/$/, ''),
    })),
  )
  // The root of cgroup v2 has no file for a limit.
  return (
    candidates.find(({ directory, limit }) => system.read(`${directory}/${limit}`) !== undefined) ??
    candidates.find(({ directory }) => system.read(`${directory}/memory.stat`) !== undefined)
  )
}

function ancestorsOf(cgroup: Cgroup | undefined): Cgroup[] {
  if (cgroup === undefined || cgroup.directory.length <= cgroup.root.length) return []
  const parent = { ...cgroup, directory: posix.dirname(cgroup.directory) }
  return [parent, ...ancestorsOf(parent)]
}

function limitOf({ directory, limit }: Cgroup, system: MemorySystem): number | undefined {
  return asLimit(Number(system.read(`${directory}/${limit}`)), system)
}

/** Returns a lower limit of an ancestor. Cgroup v1 shows that even if the ancestor is not mounted, but not its use. */
function inheritedLimitOf(cgroup: Cgroup, system: MemorySystem): number | undefined {
  const stat = system.read(`${cgroup.directory}/memory.stat`) ?? ''
  const bytes = Number(/^hierarchical_memory_limit (\d+)$/m.exec(stat)?.[1])
  return bytes === limitOf(cgroup, system) ? undefined : asLimit(bytes, system)
}

function asLimit(bytes: number, system: MemorySystem): number | undefined {
  return bytes > 0 && bytes < system.totalBytes ? bytes : undefined
}

function usedBytesOf(cgroup: Cgroup | undefined, system: MemorySystem): number {
  return (
    (cgroup && sumOf(system.read(`${cgroup.directory}/memory.stat`), cgroup.used)) ??
    ownBytes(system)
  )
}

function machineMemory(system: MemorySystem): SharedMemory[] {
  const kib = /^MemAvailable:\s+(\d+)/m.exec(system.read('/proc/meminfo') ?? '')?.[1]
  const limitBytes = system.totalBytes
  return kib === undefined
    ? []
    : [{ scope: 'machine', limitBytes, usedBytes: limitBytes - Number(kib) * 1024 }]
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

/**
 * Quotas, written from ZooKeeper's rules and docs/internals/zookeeper-parity.md. A quota has two znodes below
 * `/zookeeper/quota<path>`: one has the limits, the other the usage. The model counts the usage each time.
 */
import type { Znodes } from './overlay.ts'
import { isBelow, parentPathOf } from './paths.ts'

const root = '/zookeeper/quota'
const limitsName = '/zookeeper_limits'
const statsName = '/zookeeper_stats'

interface Usage {
  readonly count: number
  readonly bytes: number
}

/** Counts the znode at a path and everything below it. */
function usageOf(tree: Znodes, path: string): Usage {
  let [count, bytes] = [0, 0]
  for (const znode of tree.znodes()) {
    if (znode.path !== path && !isBelow(znode.path, path)) continue
    count += 1
    bytes += znode.data?.length ?? 0
  }
  return { count, bytes }
}

/** Neither the root nor ZooKeeper's own znodes can have a quota. */
function mayHaveQuota(path: string): boolean {
  return path !== '' && path !== '/' && path !== '/zookeeper' && !isBelow(path, '/zookeeper')
}

/** Returns true for the path of a `zookeeper_stats` znode, which holds a quota's usage. */
export function isStats(path: string): boolean {
  if (!path.startsWith(`${root}/`) || !path.endsWith(statsName)) return false
  return mayHaveQuota(path.slice(root.length, -statsName.length))
}

/** Returns the expected data of the stats znode at `path`. */
export function statsOf(tree: Znodes, path: string): Uint8Array {
  const { count, bytes } = usageOf(tree, path.slice(root.length, -statsName.length))
  return Uint8Array.from(`count=${count},bytes=${bytes}`, (letter) => letter.charCodeAt(0))
}

/**
 * Returns true if adding `count` znodes and `bytes` bytes would exceed a hard limit of the nearest enclosing quota.
 * Reducing the usage is always allowed.
 */
export function isBeyondQuota(tree: Znodes, path: string, count: number, bytes: number): boolean {
  let of = path
  while (of !== '/' && tree.get(root + of + limitsName) === null) of = parentPathOf(of)
  if (!mayHaveQuota(of) || tree.get(root + of + statsName) === null) return false
  const text = String.fromCharCode(...(tree.get(root + of + limitsName)?.data ?? []))
  const usage = usageOf(tree, of)
  return (
    (count > 0 && usage.count + count > limitIn(text, 'countHardLimit')) ||
    (bytes > 0 && usage.bytes + bytes > limitIn(text, 'byteHardLimit'))
  )
}

/** Returns a limit, or `Infinity` if the text does not set it. */
function limitIn(text: string, name: string): number {
  const values = text
    .split(/[,;]+/)
    .map((pair) => pair.split('='))
    .filter(([one]) => one === name)
    .map(([, value = '']) => (/^\d+$/.test(value) ? Number(value) : Infinity))
  return values.at(-1) ?? Infinity
}

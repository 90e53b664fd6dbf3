/** Reads the fences and the windows of a queue's groups. */
import type { Call, ScannedZnode, ZnodeSource } from '@conclave/core'
import { scanned } from '../../support/calls/scanned.ts'
import { rulesBytes, rulesName } from '../format/group-rules.ts'
import { windowBytes } from '../format/lanes.ts'
import type { QueueLayout } from '../format/layout.ts'
import { scanCount } from './batches.ts'

/** Returns the lanes and their znodes. No window is older than the fence of its lane. */
export async function readLanes(
  source: ZnodeSource,
  layout: QueueLayout,
  call: Call,
): Promise<ScannedZnode[]> {
  const all = await foldersOf(source, layout, call)
  const lanes = all.filter(({ path }) => !isOfRules(layout, path))
  const found: ScannedZnode[][] = []
  const scanRest = async (): Promise<void> => {
    for (let lane; (lane = lanes.pop());)
      found.push(await scanned(source, lane.path, 'children', call))
  }
  await Promise.all(Array.from({ length: scanCount }, scanRest))
  return found.flat()
}

/** Returns what the windows and the rules of groups count against `maxBytes`, without reading them. */
export async function measureGroups(
  source: ZnodeSource,
  layout: QueueLayout,
  call: Call,
): Promise<number> {
  const bytesOf = ({ path, stat: { numChildren } }: ScannedZnode): number => {
    // One child of each lane is its fence, and so is the only one of `rules`.
    if (!isOfRules(layout, path)) return (numChildren - 1) * windowBytes
    return path === layout.ofGroups(rulesName) ? 0 : numChildren * rulesBytes
  }
  return (await foldersOf(source, layout, call)).reduce((sum, one) => sum + bytesOf(one), 0)
}

function isOfRules(layout: QueueLayout, path: string): boolean {
  return path.startsWith(layout.ofGroups(rulesName))
}

async function foldersOf(
  source: ZnodeSource,
  layout: QueueLayout,
  call: Call,
): Promise<ScannedZnode[]> {
  const [, ...children] = await scanned(source, layout.jobs, 'children', call)
  return children.filter(({ path }) => layout.groupsNameAt(path) !== undefined)
}

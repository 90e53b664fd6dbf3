/** Reads the fences and the windows of a queue's groups. */
import type { Call, ScannedZnode, ZnodeSource } from '@conclave/core'
import { scanned } from '../../support/calls/scanned.ts'
import { windowBytes } from '../format/lanes.ts'
import type { QueueLayout } from '../format/layout.ts'
import { scanCount } from './batches.ts'

/** Returns the lanes and their znodes. No window is older than the fence of its lane. */
export async function readLanes(
  source: ZnodeSource,
  layout: QueueLayout,
  call: Call,
): Promise<ScannedZnode[]> {
  const lanes = await lanesOf(source, layout, call)
  const found: ScannedZnode[][] = []
  const scanRest = async (): Promise<void> => {
    for (let lane; (lane = lanes.pop());)
      found.push(await scanned(source, lane.path, 'children', call))
  }
  await Promise.all(Array.from({ length: scanCount }, scanRest))
  return found.flat()
}

/** Returns what the windows count against `maxBytes`, without reading them. */
export async function measureWindows(
  source: ZnodeSource,
  layout: QueueLayout,
  call: Call,
): Promise<number> {
  const lanes = await lanesOf(source, layout, call)
  // One child of each lane is its fence.
  return lanes.reduce((sum, { stat }) => sum + (stat.numChildren - 1) * windowBytes, 0)
}

async function lanesOf(
  source: ZnodeSource,
  layout: QueueLayout,
  call: Call,
): Promise<ScannedZnode[]> {
  const [, ...children] = await scanned(source, layout.jobs, 'children', call)
  return children.filter(({ path }) => layout.laneNameAt(path) !== undefined)
}

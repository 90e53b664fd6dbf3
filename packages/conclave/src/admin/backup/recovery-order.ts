/** The file in which `orderRecovery` leaves its request. Every start looks for it, but few need recover.ts. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Bag } from '@conclave/runtime'

export function recoveryOrderIn(dir: string): string {
  return join(dir, 'recover-order.json')
}

/** Returns `null` if there is no readable order. */
export function readRecoveryOrder(dir: string): Promise<Bag | null> {
  return readFile(recoveryOrderIn(dir), 'utf8')
    .then((text) => Object(JSON.parse(text)) as Bag)
    .catch(() => null)
}

/** Recovers the directory of a peer that does not run: at an operator's call, or on their order when the peer next opens. */
import { readFile, rm } from 'node:fs/promises'
import { CoordinationError, messageOf } from '@conclave/core/internal'
import { machineClock, type Bag } from '@conclave/runtime'
import { readIdentity, StoppedStore } from '@conclave/storage'
import type { PeerOptions } from '../../options/options.ts'
import { lookUp } from '../discovery/look-up.ts'
import { recoveryOrderIn } from './recovery-order.ts'
import { askOthers, seedFrom, type Recovered } from './recovery.ts'

export type Recovery = Pick<
  PeerOptions,
  'dir' | 'discovery' | 'network' | 'minEpoch' | 'archive'
> & {
  readonly force: boolean
}

export async function recoverStopped(recovery: Recovery): Promise<Recovered> {
  const { dir, minEpoch, force } = recovery
  return seedFrom(await StoppedStore.open(dir), {
    minEpoch,
    archive: force ? null : recovery.archive,
    check: (survivor) => (force ? [] : askOthers(survivor, recovery, lookUp(recovery))),
  })
}

/** Performs a pending `orderRecovery` before the peer opens. Rejects like `open` if the directory cannot be used. */
export async function recoverIfOrdered(options: PeerOptions): Promise<void> {
  const { dir, onWait } = options
  const file = recoveryOrderIn(dir)
  const order = await readFile(file, 'utf8')
    .then((text) => Object(JSON.parse(text)) as Bag)
    .catch(() => null)
  if (order === null) return
  const isOurs = order['ensembleId'] === (await readIdentity(dir))?.ensembleId
  try {
    if (isOurs && !(machineClock.wallMs() <= Number(order['untilMs']))) {
      throw new CoordinationError('CONFIG_MISMATCH', 'the order is more than an hour old')
    }
    const minEpoch = Math.max(options.minEpoch, Number(order['minEpoch']) || 0)
    if (isOurs) await recoverStopped({ ...options, minEpoch, force: order['force'] === true })
  } catch (error) {
    if (error instanceof CoordinationError && error.code === 'DIR_LOCKED') throw error
    onWait?.(`the recovery that was ordered for ${dir} is not done: ${messageOf(error)}`)
  }
  await rm(file, { force: true })
}

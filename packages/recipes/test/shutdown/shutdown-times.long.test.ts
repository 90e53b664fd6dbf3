/** When each step of a shutdown ends, as an application sees it. */
import type { CloseOptions } from 'conclave/recipes'
import { ensemble } from '@conclave/testing'
import { expect, test } from 'vitest'
import { hang, memberOf } from '../members-of.ts'

/** Seconds until signals abort, a handle is freed, the peer begins to close, its time is over, and `close()` rejects. */
type Seconds = [
  abort: number,
  handle: number | null,
  peer: number | null,
  peerEnd: number | null,
  end: number,
]

test.each<[string, CloseOptions, Seconds]>([
  ['no peer', {}, [0, 10, null, null, 10]],
  ['no peer', { graceMs: 5_000, timeoutMs: 30_000 }, [5, 35, null, null, 35]],
  ['a listed peer', {}, [0, 10, 24, 28, 28]],
  ['a listed peer', { timeoutMs: 60_000 }, [0, 10, 56, 60, 60]],
  ['discovery', {}, [0, 7, 7, 28, 13.5]],
  ['discovery', { graceMs: 5_000 }, [5, 12, 12, 28, 18.5]],
  ['discovery', { graceMs: 20_000 }, [20, 24, 24, 28, 28]],
  ['discovery', { graceMs: 40_000 }, [40, 44, 44, 48, 48]],
  ['discovery', { timeoutMs: 4_000 }, [0, 2, 2, 4, 4]],
  ['discovery', { graceMs: 20_000, timeoutMs: 10_000 }, [6, 6, 6, 10, 10]],
  ['discovery', { timeoutMs: 60_000 }, [0, 7, 7, 60, 13.5]],
])('with %s and %o, a callback that hangs gives the times %j', async (kind, options, expected) => {
  await using group = await ensemble({ peers: 1 })
  const { clock } = group
  const seen: Seconds = [NaN, null, null, null, NaN]
  const seconds = (plusMs = 0): number => Math.round((clock.now() + plusMs - beganMs) / 500) / 2
  const { app } = await memberOf(group, { onError: () => (seen[1] ??= seconds()) })
  const { signal } = await app.acquire('handle')
  signal.addEventListener('abort', () => (seen[0] = seconds()))
  void app.lock('callback', hang)
  await group.advance(100)
  const close = async ({ timeoutMs }: { readonly timeoutMs: number }): Promise<void> => {
    seen.splice(2, 2, seconds(), seconds(timeoutMs))
  }
  const beganMs = clock.now()
  const peer = { workMs: kind === 'discovery' ? 7_000 : undefined, close }
  await expect(
    kind === 'no peer' ? app.close(options) : app.closeWith(peer, options),
  ).rejects.toThrow('lock callback still runs')
  seen[4] = seconds()
  await group.advance(100)

  expect(seen).toEqual(expected)
})

/** The times of a shutdown that the tests of the recipes cannot see: those of adapters, and those within the peer. */
import { planPeerClose, planPeerStep, planShutdown } from '@conclave/runtime'
import { expect, test } from 'vitest'

test.each([
  [{}, undefined, { flush: 2_000, handles: 10_000, callbacks: 10_000, peer: 28_000 }],
  [{ graceMs: 20_000 }, undefined, { flush: 22_000, callbacks: 30_000, peer: 40_000 }],
  [{ timeoutMs: 600_000 }, undefined, { handles: 600_000, callbacks: 600_000, peer: 610_000 }],
  [{ timeoutMs: 600_000 }, 5, { peer: 28_005 }],
  [{ timeoutMs: Infinity }, 5, { handles: 10_000, peer: 28_005 }],
])('an adapter with %o, whose callbacks end at %s, gets %o', (options, leaveMs, expected) => {
  const facts = { startMs: 0, peer: { workMs: 'timeoutMs' }, ...(leaveMs && { leaveMs }) } as const

  expect(planShutdown(options, facts)).toMatchObject(expected)
})

test.each([
  [28_000, 10_000, 17_000, 5_000],
  [21_000, 10_000, 10_000, 5_000],
  [4_000, 3_200, 0, 1_600],
  [Infinity, 10_000, 2 ** 31 - 1, 5_000],
])(
  'of %d ms, a peer gets %d and an overtime of %d, and its sessions %d',
  (totalMs, withinMs, overtimeMs, stepMs) => {
    expect([planPeerClose(totalMs), planPeerStep(withinMs)]).toEqual([
      { withinMs, overtimeMs },
      stepMs,
    ])
  },
)

test.each([
  [{}, 10_000, { drain: 10_000, peer: 28_000 }],
  [{ graceMs: 20_000 }, 10_000, { drain: 10_000, grace: 20_000, peer: 28_000 }],
  [{ graceMs: 1_000 }, 60_000, { drain: 60_000, grace: 1_000, peer: 68_000 }],
  [{ timeoutMs: 10_000 }, 10_000, { drain: 5_000, peer: 10_000 }],
])('a shutdown with %o and a drain of %d ms gets %o', (options, drainMs, expected) => {
  const facts = { startMs: 0, drainMs, peer: { workMs: undefined } }

  expect(planShutdown(options, facts)).toMatchObject(expected)
})

/** The differences from Redis that requests can show. Each must occur as described, and be in the manual. */
import assert from 'node:assert/strict'
import { sleep } from '../../../../support/processes/waiting.ts'
import { readText } from '../../../../support/source-files.ts'
import type { ServiceName } from './compared-process.ts'
import { Visitor } from './visitor.ts'

/** Far more than the delay of a limiter's exchange, even on a busy machine. */
export const exchangeMs = 1_500

interface Difference {
  /** Its row in docs/frameworks/stores.md. */
  readonly row: string
  readonly service: ServiceName
  /** Paths, which go to the replicas by turns, and pauses in ms. */
  readonly steps: readonly (string | number)[]
  /** How the last answer begins. */
  readonly redis: string
  readonly ours: string
}

const differences: readonly Difference[] = [
  {
    row: 'the window',
    service: 'express-brief',
    steps: ['200', 12_000, '200', 12_500, '200', exchangeMs, '200'],
    redis: '200',
    ours: '429',
  },
  {
    row: '`ban`',
    service: 'fastify-ban',
    steps: ['200', exchangeMs, '200', '200'],
    redis: '403',
    ours: '429',
  },
  {
    row: 'a save after a logout',
    service: 'express-session',
    steps: ['visit', 'overtaken', 'read'],
    redis: '200 [2',
    ours: '200 [null',
  },
]

/** Earlier versions of that store answer as ours does, and version 6 answers for each key. */
const ofKeyvRedis5: Difference = {
  row: '`deleteMany`',
  service: 'keyv',
  steps: ['set', 'delete-many'],
  redis: '200 true',
  ours: '200 false',
}

/** Returns how many it has checked. */
export async function checkDifferences(
  ports: readonly number[],
  isKeyvRedis5: boolean,
): Promise<number> {
  const all = isKeyvRedis5 ? [...differences, ofKeyvRedis5] : differences
  for (const { row, service, steps, redis, ours } of all) {
    assert.ok(
      readText('docs/frameworks/stores.md').includes(`\n| ${row}`),
      `the manual lacks ${row}`,
    )
    const visitor = new Visitor(service, 'different')
    const expected = [redis, ours, ours]
    let answers: string[] = []
    for (const [at, step] of steps.entries()) {
      if (typeof step === 'number') await sleep(step)
      else answers = await visitor.visit(ports[at % ports.length]!, step)
    }
    assert.deepEqual(
      answers.map((answer, at) => answer.slice(0, expected[at]?.length)),
      expected,
      `${row}: ${answers.join('; ')}`,
    )
  }
  return all.length
}
